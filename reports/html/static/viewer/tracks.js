// The rows of the overview: operations, roles, the owners of the key, and faults.

import { distinctSorted, groupBy } from "./lists.js";

/** @import { Run } from "./run.js" */
/** @import { Interval } from "./types.js" */

/** @typedef {{ start: number, end: number, text: string, style: string, operation?: number, node?: string }} Bar */
/** @typedef {{ name: string, bars: Bar[] }} Track */

/** With more clients or servers than this, several share a track. */
const MOST_TRACKS = 6;

/** @param {Run} run @returns {Track[]} */
export function tracksOf(run) {
  const tracks = [
    ...clientTracks(run),
    ...serverTracks(run),
    ...ownerTracks(run),
    ...faultTracks(run),
    windowTrack(run),
  ];
  return tracks.filter((track) => track.bars.length > 0);
}

/** @param {Run} run @returns {Track[]} */
function clientTracks({ data, operationsByClient }) {
  const clients = distinctSorted([...operationsByClient.keys()]);
  const omitted = [
    { start: data.span[0], end: data.operations_span[0], text: "not included", style: "omitted" },
    { start: data.operations_span[1], end: data.span[1], text: "not included", style: "omitted" },
  ].filter(({ start, end }) => start < end);
  return [...groupBy(clients, (client) => clients.indexOf(client) % MOST_TRACKS).values()].map((sharing) => {
    const operations = sharing.flatMap((client) => operationsByClient.get(client) ?? []);
    operations.sort((a, b) => a.start - b.start);
    const bars = operations.map(({ index, start, end, request, response, outcome }) => {
      const style = data.counterexample.includes(index) ? "counterexample" : outcome;
      return {
        start,
        end: end ?? data.span[1],
        text: `${request}: ${response}`,
        style: index === data.culprit ? "culprit" : style,
        operation: index,
      };
    });
    return { name: sharing.join(", "), bars: [...omitted, ...bars] };
  });
}

/**
 * A track for each server, or with many servers one for the leaders of each group.
 * @param {Run} run
 * @returns {Track[]}
 */
function serverTracks(run) {
  const servers = run.trace.nodes.filter((node) => node.kind === "server");
  const groups = groupBy(servers, (node) => (servers.length > MOST_TRACKS && node.group) || node.name);
  const bar = (/** @type {Interval} */ role) => ({ ...role, style: role.name, node: role.nodes[0] });
  return [...groups].map(([name, members]) => {
    const bars = members.flatMap((node) => run.rolesByNode.get(node.name) ?? []).map(bar);
    if (members.length === 1) return { name, bars };
    const leaders = bars.filter(({ style }) => style === "leader");
    return { name, bars: leaders.map((leader) => ({ ...leader, text: `${leader.node} ${leader.text}` })) };
  });
}

/** @param {Run} run @returns {Track[]} */
function ownerTracks(run) {
  return [...groupBy(run.trace.ownership ?? [], (span) => span.key)].flatMap(([key, spans]) => {
    const bars = spans.map(({ group, start, end }) => ({ start, end, text: group, style: "owner" }));
    return stacked(`owner of ${key}`, bars);
  });
}

/** @param {Run} run @returns {Track[]} */
function faultTracks(run) {
  const bars = run.data.faults.map((fault) => ({ ...fault, style: "fault" }));
  return stacked("faults", bars);
}

/**
 * Bars that overlap in time get separate tracks.
 * @param {string} name
 * @param {Bar[]} bars
 * @returns {Track[]}
 */
function stacked(name, bars) {
  /** @type {Bar[][]} */
  const tracks = [];
  for (const bar of bars.toSorted((a, b) => a.start - b.start)) {
    const free = tracks.find((track) => track[track.length - 1].end <= bar.start);
    if (free) free.push(bar);
    else tracks.push([bar]);
  }
  return tracks.map((track, position) => ({ name: position === 0 ? name : "", bars: track }));
}

/** @param {Run} run @returns {Track} */
function windowTrack(run) {
  const windows = run.events.length < run.trace.total ? (run.trace.windows ?? []) : [];
  const bars = windows.flatMap(({ first, last }) => {
    const [start, end] = [run.event(first), run.event(last)];
    return start && end ? { start: start.time, end: end.time, text: `#${first}–${last}`, style: "window" } : [];
  });
  return { name: "detailed trace", bars };
}
