// The recorded data of one run, with the indexes that the views need. It never changes.

import { Clock } from "./clock.js";
import { bisect, groupBy } from "./lists.js";
import { unpackOperations, withOperationEvents } from "./operations.js";
import { States } from "./states.js";

/** @import { Location, RunData, TraceEvent, TraceNode } from "./types.js" */

/** @param {string} encoded The output of reports/html/viewer/packing.py. */
export async function loadRun(encoded) {
  const binary = atob(encoded);
  const bytes = new Uint8Array(binary.length).map((_, index) => binary.charCodeAt(index));
  const stream = new Response(bytes).body?.pipeThrough(new DecompressionStream("gzip"));
  const [data, columns, operationColumns] = await new Response(stream).json();
  data.operations = unpackOperations(operationColumns, data);
  /** @type {any[]} */
  const events = Array.from(columns.id ?? [], () => ({}));
  for (const [name, values] of Object.entries(columns)) {
    for (const [position, event] of events.entries()) event[name] = values[position] ?? undefined;
  }
  events.sort((a, b) => a.id - b.id);
  const main = new Set(data.main_events);
  for (const event of events) event.isMain = main.has(event.id);
  return new Run(data, events);
}

export class Run {
  /** @param {RunData} data @param {TraceEvent[]} recorded */
  constructor(data, recorded) {
    this.data = data;
    this.trace = data.trace;
    this.clock = new Clock(data);
    /** The events of the trace. `events` also has those of all other operations. */
    this.recorded = recorded;
    this.events = withOperationEvents(recorded, data);
    this.events.forEach((event, index) => {
      event.index = index;
    });
    this.functions = data.trace.functions ?? [];
    this.servers = data.trace.nodes.filter((node) => node.kind === "server").map((node) => node.name);
    this.serverGroups = serverGroups(data.trace.nodes);
    this.states = new States(recorded, data.trace.windows ?? []);
    this.operationsByClient = groupBy(data.operations, (operation) => operation.client);
    const clients = data.trace.nodes.filter((node) => node.kind === "client").map((node) => node.name);
    this.clients = [...new Set([...clients, ...this.operationsByClient.keys()])];
    this.rolesByNode = groupBy(data.roles, (role) => role.nodes[0]);
    const knownRoles = data.roles.filter((role) => role.name !== "unknown");
    /** The end of the recording of roles. A role that lasts until then was never seen to end. */
    this.rolesEnd = knownRoles.reduce((latest, role) => Math.max(latest, role.end), 0);
    this.killsAndStarts = recorded.filter((event) => event.kind === "kill" || event.kind === "start");
    this.effects = groupBy(recorded, (event) => event.cause);
    this.keySegments = (data.trace.keys ?? []).flatMap((key) => [`.${key}`, `[${JSON.stringify(key)}]`]);
    this.failure = this.event(data.trace.failure);

    /**
     * For each function, the number of events that executed each line.
     * @type {number[][]}
     */
    this.hits = this.functions.map(() => []);
    for (const call of recorded.flatMap((event) => (event.repeats_code ? [] : (event.code ?? [])))) {
      const hits = this.hits[call.function];
      for (const line of call.lines) hits[line] = (hits[line] ?? 0) + 1;
    }
  }

  /** @param {number | undefined} id */
  event(id) {
    if (id === undefined) return undefined;
    const found = this.events.at(bisect(this.events, (event) => event.id < id));
    return found?.id === id ? found : undefined;
  }

  /** @param {number | undefined} index */
  operation(index) {
    return this.data.operations.find((operation) => operation.index === index);
  }

  /** @param {number} operation */
  eventsOf(operation) {
    return this.events.filter((event) => event.operation === operation);
  }

  /** @param {number} time */
  eventsAt(time) {
    const first = bisect(this.events, (event) => event.time < time);
    const end = bisect(this.events, (event) => event.time <= time);
    return this.events.slice(first, end);
  }

  /**
   * The last event up to a time, or else the first event.
   * @param {number} time
   */
  eventAt(time) {
    return this.events.at(Math.max(0, bisect(this.events, (event) => event.time <= time) - 1));
  }

  /**
   * The role of a server at a time, or the fault that has stopped it.
   * @param {string} node
   * @param {number} time
   */
  roleAt(node, time) {
    const isCurrent = (/** @type {number} */ end) => time < end || (time === end && end === this.rolesEnd);
    return this.rolesByNode.get(node)?.findLast(({ start, end }) => start <= time && isCurrent(end));
  }

  /** @param {string} node @param {TraceEvent} event */
  isKilled(node, event) {
    return this.killsAndStarts.findLast((other) => other.node === node && other.id <= event.id)?.kind === "kill";
  }

  /**
   * The open operation of a client.
   * @param {string} client
   * @param {number} time
   */
  operationAt(client, time) {
    const operations = this.operationsByClient.get(client) ?? [];
    const latest = operations[bisect(operations, (operation) => operation.start <= time) - 1];
    return latest && time < (latest.end ?? Infinity) ? latest : undefined;
  }

  /**
   * Formats a location, as in `server.py:92`.
   * @param {Location} location
   */
  locationText(location) {
    return `${this.functions[location.function].file.split("/").at(-1)}:${location.line}`;
  }
}

/**
 * The names of the servers in each replica group. Without groups, or with one for each server, all are in `servers`.
 * @param {TraceNode[]} nodes
 */
function serverGroups(nodes) {
  const groupOf = new Map(nodes.filter((node) => node.kind === "server").map((node) => [node.name, node.group]));
  const hasReplicas = new Set(groupOf.values()).size < groupOf.size;
  return groupBy([...groupOf.keys()], (server) => (hasReplicas && groupOf.get(server)) || "servers");
}
