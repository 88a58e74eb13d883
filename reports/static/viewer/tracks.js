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
  const faults = [...groupBy(run.data.faults, (fault) => fault.name)].map(([name, intervals]) => ({
    name,
    bars: intervals.map((fault) => ({ ...fault, style: "fault" })),
  }));
  const tracks = [...clientTracks(run), ...serverTracks(run), ...ownerTracks(run), ...faults, windowTrack(run)];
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

/**
 * Groups that own a key at the same time get separate tracks.
 * @param {Run} run
 * @returns {Track[]}
 */
function ownerTracks(run) {
  /** @type {Track[]} */
  const tracks = [];
  for (const { key, group, start, end } of (run.trace.ownership ?? []).toSorted((a, b) => a.start - b.start)) {
    const name = `owner of ${key}`;
    const bar = { start, end, text: group, style: "owner" };
    const free = tracks.find((track) => track.name === name && track.bars.every((other) => other.end <= start));
    if (free) free.bars.push(bar);
    else tracks.push({ name, bars: [bar] });
  }
  return tracks;
}

/** @param {Run} run @returns {Track} */
function windowTrack(run) {
  const windows = run.events.length < run.trace.total ? (run.trace.windows ?? []) : [];
  const bars = windows.flatMap(({ first, last }) => {
    const [start, end] = [run.event(first), run.event(last)];
    return start && end ? { start: start.time, end: end.time, text: `events #${first}–${last}`, style: "window" } : [];
  });
  return { name: "full trace", bars };
}
