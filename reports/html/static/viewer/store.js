// The state of the viewer for one run, and the actions that change it. Views subscribe to the parts that they show.

import { filtered } from "./filter.js";
import { bisect } from "./lists.js";

/** @import { Run } from "./run.js" */
/** @import { Filter, Range, Selection, TraceEvent, View } from "./types.js" */

const SMALLEST_VISIBLE_SHARE = 0.1;

export class Store {
  /** @type {{ parts: (keyof View)[], draw: () => void }[]} */
  #subscribers = [];

  /** @param {Run} run @param {string} tab */
  constructor(run, tab) {
    const level = run.recorded.some((event) => event.isMain) ? "key" : "all";
    const filter = { level, search: "", node: "", type: "" };
    const event = run.event(run.data.starting_event ?? undefined) ?? run.events.at(run.data.is_stuck ? -1 : 0);
    const range = openingRange(run);
    this.run = run;
    /** @type {View} */
    this.view = {
      tab,
      panel: run.data.is_stuck || run.functions.length === 0 ? "state" : "source",
      selection: { time: run.data.span[0] },
      filter,
      range,
      rows: filtered(run, filter, range),
    };
    if (event) this.update({ selection: { event, time: event.time, operation: event.operation } });
    this.showSelectedRow();
    this.initial = this.view;
  }

  /**
   * Calls `draw` now, and whenever one of the parts changes.
   * @param {(keyof View)[]} parts
   * @param {() => void} draw
   */
  subscribe(parts, draw) {
    this.#subscribers.push({ parts, draw });
    draw();
  }

  /** @param {Partial<View>} changes */
  update(changes) {
    const before = this.view;
    this.view = { ...before, ...changes };
    for (const { parts, draw } of this.#subscribers) {
      if (parts.some((part) => before[part] !== this.view[part])) draw();
    }
  }

  /**
   * Selects an event, moves the range to it, and adds its row to the table if it is hidden.
   * @param {TraceEvent | undefined} event
   * @param {Partial<Selection>} item The operation or log line that the event represents.
   */
  select(event, item = {}) {
    if (!event) return;
    const selection = { event, time: event.time, operation: event.operation, ...item };
    // An operation that reaches into the range is visible already.
    const operation = this.run.operation(selection.operation);
    const left = this.view.range?.[0] ?? 0;
    const isOpenAtLeft = operation && operation.start <= left && left <= (operation.end ?? Infinity);
    if (!isOpenAtLeft) this.moveTo([selection.time, operation?.start ?? selection.time]);
    this.update({ selection, rows: this.#rowsWith([event]), location: undefined, missing: undefined });
  }

  /** @param {number} id */
  selectEvent(id) {
    const event = this.run.event(id);
    if (event) this.select(event);
    else this.update({ missing: `event #${id}` });
  }

  /** @param {number} index */
  selectOperation(index) {
    const operation = this.run.operation(index);
    const events = this.run.eventsOf(index);
    if (events.length > 0) {
      this.select(events.find((event) => event.kind === "complete") ?? events[0]);
    } else if (operation) {
      const time = operation.end ?? operation.start;
      this.select(this.run.eventAt(time), { time, operation: index });
    } else {
      this.update({ missing: `operation ${index}` });
    }
  }

  /** @param {number} index */
  selectLog(index) {
    const line = this.run.data.logs[index];
    if (!line) return this.update({ missing: `log line ${index}` });
    const { server, time, text } = line;
    const logged = this.run.recorded.filter((event) => event.time === time && event.node === server);
    const event = logged.find((event) => event.text === text) ?? logged.at(-1) ?? this.run.eventAt(time);
    this.select(event, { time, log: index, operation: undefined });
  }

  /**
   * Moves the selection by a number of rows.
   * @param {number} distance
   */
  step(distance) {
    const { rows, selection } = this.view;
    const position = this.rowOf(selection.event);
    const isBetweenRows = rows[position] !== selection.event;
    const target = position + distance - (isBetweenRows && distance > 0 ? 1 : 0);
    this.select(rows[Math.max(0, Math.min(rows.length - 1, target))]);
  }

  /**
   * The position of an event in the table, or that of the next row.
   * @param {TraceEvent | undefined} event
   */
  rowOf(event) {
    return bisect(this.view.rows, (row) => row.index < (event?.index ?? 0));
  }

  /**
   * The hidden events before a row of the table, or after the last one.
   * @param {number} position
   */
  gapBefore(position) {
    const { rows } = this.view;
    return this.run.events.slice((rows[position - 1]?.index ?? -1) + 1, rows[position]?.index);
  }

  /** @param {number} position */
  expand(position) {
    this.update({ rows: this.#rowsWith(this.gapBefore(position)) });
  }

  /**
   * Changes the filter. If nothing in the range passes it, the range moves to the first match.
   * @param {Partial<Filter>} changes
   */
  setFilter(changes) {
    const filter = { ...this.view.filter, ...changes };
    const range = this.#rangeWith(filtered(this.run, filter).map((event) => event.time));
    this.update({ filter, range, rows: filtered(this.run, filter, range) });
  }

  /**
   * Moves the range to the first time, unless it has any of them. The table gains rows, and loses none.
   * @param {number[]} times
   */
  moveTo(times) {
    const range = this.#rangeWith(times);
    if (range !== this.view.range)
      this.update({ range, rows: this.#rowsWith(filtered(this.run, this.view.filter, range)) });
  }

  showSelectedRow() {
    const { event } = this.view.selection;
    if (event) this.update({ rows: this.#rowsWith([event]) });
  }

  /** @param {Range | undefined} range */
  zoom(range) {
    this.update({ range, rows: filtered(this.run, this.view.filter, range) });
  }

  /** Removes the filters and the zoom, and closes the gaps. The selection stays. */
  reset() {
    this.update({ range: undefined });
    this.setFilter({ search: "", node: "", type: "", line: undefined });
    this.showSelectedRow();
  }

  /** @param {number[]} times @returns {Range | undefined} */
  #rangeWith(times) {
    const { range } = this.view;
    if (!range || times.length === 0 || times.some((time) => range[0] <= time && time <= range[1])) return range;
    const [first, last] = this.run.data.span;
    const length = range[1] - range[0];
    const start = Math.max(first, Math.min(last - length, Math.round(times[0] - length / 2)));
    return [start, start + length];
  }

  /** @param {TraceEvent[]} events */
  #rowsWith(events) {
    const { rows } = this.view;
    const hidden = events.filter((event) => rows[this.rowOf(event)] !== event);
    return hidden.length > 0 ? rows.concat(hidden).sort((a, b) => a.index - b.index) : rows;
  }
}

/**
 * The time around the key events, if they would be too narrow to see in an overview of the whole run.
 * @param {Run} run
 * @returns {Range | undefined}
 */
function openingRange(run) {
  const times = run.recorded.filter((event) => event.key).map((event) => event.time);
  const [start, end] = run.data.span;
  const [first, last] = [Math.min(...times), Math.max(...times)];
  const length = last - first;
  if (length <= 0 || length > SMALLEST_VISIBLE_SHARE * (end - start)) return undefined;
  return [Math.max(start, first - length / 4), Math.min(end, last + length / 4)];
}
