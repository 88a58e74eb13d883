// Rebuilds the state of a node at any event, from the snapshot of a window and the recorded changes.

import { bisect, groupBy } from "./lists.js";
import { areEqual, children, hasFields, isObject, overlap, valueAt } from "./values.js";

/** @import { Change, Fields, Path, TraceEvent, TraceWindow, Value } from "./types.js" */

/** The number of state-changing events between cached states. Caching bounds the changes to apply per step. */
const CHECKPOINT_INTERVAL = 64;

export class States {
  /** @type {Map<string, Fields[]>} */
  #checkpoints = new Map();

  /** @param {TraceEvent[]} events @param {TraceWindow[]} windows */
  constructor(events, windows) {
    /** The events that changed the state of each node. */
    this.writers = groupBy(events, (event) => event.changes && event.node);
    this.windows = windows.filter((window) => window.snapshots || this.writers.size > 0);
  }

  /**
   * The state of a node after an event; undefined outside of the recorded windows.
   * @param {string} node
   * @param {number} id
   */
  after(node, id) {
    const window = this.windows.find(({ first, last }) => first - 1 <= id && id <= last);
    if (!window) return undefined;
    const all = this.writers.get(node) ?? [];
    const start = bisect(all, (event) => event.id < window.first);
    const end = bisect(all, (event) => event.id <= id);
    const writers = all.slice(start, end);

    const name = `${window.first} ${node}`;
    const checkpoints = this.#checkpoints.get(name) ?? [window.snapshots?.[node] ?? {}];
    this.#checkpoints.set(name, checkpoints);
    const wanted = Math.floor(writers.length / CHECKPOINT_INTERVAL);
    for (let last = checkpoints.length - 1; last < wanted; last++) {
      const first = last * CHECKPOINT_INTERVAL;
      checkpoints.push(applied(checkpoints[last], writers.slice(first, first + CHECKPOINT_INTERVAL)));
    }
    return applied(checkpoints[wanted], writers.slice(wanted * CHECKPOINT_INTERVAL));
  }

  /**
   * The events that changed a field.
   * @param {string} node
   * @param {Path} path
   */
  writersOf(node, path) {
    return (this.writers.get(node) ?? []).filter((event) => this.changesOf(event, path).length > 0);
  }

  /** @param {string} node @param {Path} path @param {number} id */
  lastWriter(node, path, id) {
    const first = this.windows.findLast((window) => window.first <= id)?.first ?? 0;
    const isInWindow = (/** @type {TraceEvent} */ event) => first <= event.id && event.id <= id;
    return this.writers.get(node)?.findLast((event) => isInWindow(event) && this.changesOf(event, path).length > 0);
  }

  /**
   * The changes that an event made to a field, including those that replaced an object around it.
   * @param {TraceEvent} event
   * @param {Path} path
   * @returns {Change[]}
   */
  changesOf({ changes = [], node = "", id }, path) {
    const related = changes.filter((change) => overlap(change.path, path));
    return related.flatMap((change) => {
      const rest = path.slice(change.path.length);
      if (rest.length === 0) return byField(change);
      const [before, after] =
        change.action === "append"
          ? [valueAt(this.after(node, id - 1), path), valueAt(this.after(node, id), path)]
          : [valueAt(change.before, rest), valueAt(change.after, rest)];
      return areEqual(before, after) ? [] : [{ path, action: "set", before, after, at: change.at }];
    });
  }
}

/**
 * Splits the replacement of an object into a change for each field that differs.
 * @param {Change} change
 * @returns {Change[]}
 */
export function byField(change) {
  const { path, before, after } = change;
  const isSameClass = valueAt(before, ["$"]) === valueAt(after, ["$"]);
  if (!hasFields(before) || !hasFields(after) || !isSameClass) return [change];
  const segments = new Set([...children(before), ...children(after)].map(([segment]) => segment));
  return [...segments].flatMap((segment) => {
    const values = { before: valueAt(before, [segment]), after: valueAt(after, [segment]) };
    return areEqual(values.before, values.after) ? [] : byField({ ...change, ...values, path: [...path, segment] });
  });
}

/**
 * The state after some events. Only the objects that change are copied.
 * @param {Fields} state
 * @param {TraceEvent[]} events
 */
function applied(state, events) {
  const root = { ...state };
  const copies = new Set();
  for (const { path, action, after = null } of events.flatMap((event) => event.changes ?? [])) {
    let parent = root;
    for (const segment of path.slice(0, -1)) {
      const found = parent[segment];
      const child = isObject(found) ? found : {};
      const copy = copies.has(child) ? child : { ...child };
      copies.add(copy);
      parent[segment] = copy;
      parent = copy;
    }
    const name = path[path.length - 1];
    if (action === "delete") delete parent[name];
    else parent[name] = action === "append" ? appended(parent[name], after) : after;
  }
  return root;
}

/** @param {Value | undefined} collection @param {Value} added @returns {Value} */
function appended(collection, added) {
  if (isObject(collection)) return { $set: appended(collection.$set, added) };
  return Array.isArray(collection) ? collection.concat(added) : added;
}
