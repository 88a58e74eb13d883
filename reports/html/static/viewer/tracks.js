// The rows of the overview: faults, operations, roles, and the owners of the key.

import { distinctSorted, groupBy } from "./lists.js";
import { clipped } from "./values.js";

/** @import { Run } from "./run.js" */

/** @typedef {{ start: number, end: number, text: string, style: string } & BarDetails} Bar */
/** @typedef {{ operation?: number, node?: string, isMerged?: boolean }} BarDetails */
/** @typedef {{ name: string, bars: Bar[], isGroup?: boolean }} Track */

/** With more clients or servers than this, several share a track. */
const MOST_TRACKS = 6;

/**
 * Faults come first, so that many servers cannot push them out of view.
 * @param {Run} run
 * @param {Set<string>} expandedGroups
 * @returns {Track[]}
 */
export function tracksOf(run, expandedGroups) {
  const tracks = [
    warmUpTrack(run),
    ...faultTracks(run),
    ...clientTracks(run),
    ...serverTracks(run, expandedGroups),
    ...ownerTracks(run),
    windowTrack(run),
  ];
  return tracks.filter((track) => track.bars.length > 0);
}

/** @param {Run} run @returns {Track} */
function warmUpTrack({ data }) {
  const bar = { start: data.span[0], end: data.warmed_at, text: "warm-up", style: "warm-up" };
  return { name: "warm-up", bars: bar.start < bar.end ? [bar] : [] };
}

/** @param {Run} run @returns {Track[]} */
function clientTracks({ data, operationsByClient }) {
  const clients = distinctSorted([...operationsByClient.keys()]);
  const omitted = data.omitted_spans.map(([start, end]) => ({ start, end, text: "not included", style: "omitted" }));
  return clients.slice(0, MOST_TRACKS).map((_, track) => {
    const sharing = clients.filter((_, position) => position % MOST_TRACKS === track);
    const operations = sharing.flatMap((client) => operationsByClient.get(client) ?? []);
    operations.sort((a, b) => a.start - b.start);
    const bars = operations.map(({ index, start, end, request, response, style }) => {
      return { start, end: end ?? data.span[1], text: `${request}: ${response}`, style, operation: index };
    });
    return { name: clipped(sharing.join(", "), 200), bars: [...omitted, ...bars] };
  });
}

/**
 * A track for each server, or with many servers in several groups, an expandable one for each group.
 * @param {Run} run
 * @param {Set<string>} expandedGroups
 * @returns {Track[]}
 */
function serverTracks(run, expandedGroups) {
  const isCrowded = run.servers.length > MOST_TRACKS && run.serverGroups.size > 1;
  return [...run.serverGroups].flatMap(([group, servers]) => {
    const tracks = servers.map((node) => {
      const statuses = run.rolesByNode.get(node) ?? [];
      return { name: node, bars: statuses.map((status) => ({ ...status, style: status.name, node })) };
    });
    if (!isCrowded || servers.length === 1) return tracks;
    return [groupTrack(group, tracks), ...(expandedGroups.has(group) ? tracks : [])];
  });
}

/**
 * Shows the group's running leaders, and the times at which all its servers are stopped.
 * @param {string} name
 * @param {Track[]} members
 * @returns {Track}
 */
function groupTrack(name, members) {
  const changes = new Set(members.flatMap(({ bars }) => bars.flatMap(({ start, end }) => [start, end])));
  const times = [...changes].sort((a, b) => a - b);
  /** @type {Bar[]} */
  const bars = [];
  for (const [position, end] of times.slice(1).entries()) {
    const start = times[position];
    const statuses = members.flatMap(
      (member) => member.bars.findLast((bar) => bar.start <= start && start < bar.end) ?? [],
    );
    const status = groupStatus(statuses, members.length);
    const previous = bars.at(-1);
    if (previous?.text === status.text) previous.end = end;
    else bars.push({ ...status, start, end });
  }
  return { name, bars, isGroup: true };
}

/** @param {Bar[]} statuses The statuses of a group's servers at one time. @param {number} size */
function groupStatus(statuses, size) {
  const { leader: leaders, stopped, role } = Object.fromEntries(groupBy(statuses, (status) => status.style));
  if (leaders)
    return { style: "leader", text: `${leaders.map((leader) => leader.node).join(", ")} ${leaders[0].text}` };
  if (stopped?.length === size) return { style: "stopped", text: "all stopped" };
  return role ? { style: "role", text: "no leader seen" } : { style: "unknown", text: "roles unknown" };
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
