// Unpacks the operations, and derives the invocations and completions that the trace omits.

/** @import { Operation, RunData, TraceEvent } from "./types.js" */

/**
 * @param {Record<string, any[]>} columns As reports/html/viewer/packing.py describes them.
 * @param {RunData} data
 * @returns {Operation[]}
 */
export function unpackOperations(columns, data) {
  const counterexample = new Set(data.counterexample);
  let [index, start] = [0, 0];
  return columns.outcome.map((outcome, row) => {
    index += columns.index[row];
    start += columns.start[row];
    const style = counterexample.has(index) ? "counterexample" : outcome;
    return {
      index,
      client: columns.client[row],
      server: columns.server[row],
      request: columns.request[row],
      response: columns.response[row],
      outcome,
      error: columns.error[row],
      start,
      end: columns.end[row] === null ? null : start + columns.end[row],
      style: index === data.culprit ? "culprit" : style,
    };
  });
}

/**
 * Fills the gaps between the ids of the recorded events with the events of the operations. Where a gap also omits other
 * events, the true ids are unknown, and fractional ids keep the order.
 * @param {TraceEvent[]} recorded
 * @param {RunData} data
 */
export function withOperationEvents(recorded, { operations, trace }) {
  const missing = ["complete", "invoke"].flatMap((kind) => {
    const known = new Set(recorded.filter((event) => event.kind === kind).map((event) => event.operation));
    const unknown = operations.filter(({ index, end }) => !known.has(index) && (kind === "invoke" || end !== null));
    return unknown.map((operation) => new OperationEvent(operation, kind));
  });
  missing.sort((a, b) => a.time - b.time || a.rank - b.rank);

  /** @type {TraceEvent[]} */
  const events = [];
  let position = 0;
  for (const next of [...recorded, undefined]) {
    const firstId = (events.at(-1)?.id ?? -1) + 1;
    const room = (next?.id ?? trace.total) - firstId;
    let count = 0;
    while (count < room && missing[position + count]?.time <= (next?.time ?? Infinity)) count++;
    for (let offset = 0; offset < count; offset++) {
      missing[position].id = firstId + offset - (count < room ? 0.5 : 0);
      events.push(missing[position++]);
    }
    if (!next) break;
    events.push(next);
    while (missing[position]?.time < next.time) position++;
  }
  return events;
}

/** An event as reports/trace/history_events.py builds it. A page can have 200,000, so its texts are built on demand. */
class OperationEvent {
  id = 0;
  index = 0;
  isMain = false;
  effect = "";
  /** @type {string | undefined} */
  searchText;

  /** @param {Operation} source @param {string} kind */
  constructor(source, kind) {
    this.source = source;
    this.kind = kind;
    this.operation = source.index;
    this.node = source.client;
    this.time = kind === "invoke" ? source.start : (source.end ?? source.start);
    this.server = kind === "invoke" || !/^no (response|connection)$/.test(source.response) ? source.server : "";
  }

  /** Simultaneous events sort as in reports/trace/external/event_order.py. */
  get rank() {
    return this.kind === "invoke" ? 1 : 2 * Number(this.time === this.source.start);
  }

  get label() {
    return this.kind === "invoke" ? this.source.request : `${this.source.request}: ${this.source.response}`;
  }

  get text() {
    return this.label;
  }

  get detail() {
    return this.kind === "complete" && this.source.error ? `(${this.source.error})` : "";
  }

  get place() {
    if (!this.server) return this.node;
    return this.kind === "invoke" ? `${this.node} → ${this.server}` : `${this.server} → ${this.node}`;
  }
}
