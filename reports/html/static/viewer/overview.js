// The timeline above the tabs. A click selects, and a drag zooms in.

import { element, fill } from "./dom.js";
import { LETTER_WIDTH, TimeAxis } from "./time-axis.js";
import { tracksOf } from "./tracks.js";

/** @import { Store } from "./store.js" */
/** @import { Bar, Track } from "./tracks.js" */

/** The least width of a bar in pixels, as in overview.css. */
const NARROWEST = 3;

export class Overview {
  /** @type {Map<EventTarget | null, Bar>} */
  #bars = new Map();
  /** @type {Set<string>} */
  #expandedGroups = new Set();
  /** @type {Track[]} */
  #tracks = [];

  /** @param {HTMLElement} pane @param {Store} store */
  constructor(pane, store) {
    this.store = store;
    this.names = element("div");
    this.drawing = element("div.drawing");
    this.axis = new TimeAxis(element("div", {}, this.drawing), store, (time, target) => this.#click(time, target));
    const buttons = element(
      "div.zoom",
      {},
      element("button", { title: "Zoom out", click: () => this.axis.scale(2, store.view.selection.time) }, "−"),
      element("button", { title: "Zoom in", click: () => this.axis.scale(0.5, store.view.selection.time) }, "+"),
      element("button", { title: "Show the whole run", click: () => store.zoom(undefined) }, "fit"),
    );
    fill(pane, element("div", {}, buttons, this.names), this.axis.area);
    this.#layOut();
    pane.classList.toggle("dense", this.#tracks.length > 9);
    this.axis.onChange(() => this.#draw());
    store.subscribe(["selection"], () => this.#markSelection());
  }

  #layOut() {
    this.#tracks = tracksOf(this.store.run, this.#expandedGroups);
    const names = this.#tracks.map(({ name, isGroup }) =>
      element("div.track-name", { title: name }, isGroup ? this.#groupButton(name) : name),
    );
    fill(this.names, names);
  }

  /** @param {string} group */
  #groupButton(group) {
    const isExpanded = this.#expandedGroups.has(group);
    const click = () => {
      if (isExpanded) this.#expandedGroups.delete(group);
      else this.#expandedGroups.add(group);
      this.#layOut();
      this.#draw();
    };
    const title = `${isExpanded ? "Hide" : "Show"} the servers of ${group}`;
    return element("button.twist", { click, title, "aria-expanded": isExpanded }, ` ${group}`);
  }

  #draw() {
    const width = this.axis.area.clientWidth;
    const [start, end] = this.axis.range;
    this.#bars.clear();
    const tracks = this.#tracks.map((track) => {
      const inRange = track.bars.filter((bar) => bar.start <= end && bar.end >= start);
      const bars = inRange.length * NARROWEST > width ? merged(inRange, (NARROWEST * (end - start)) / width) : inRange;
      return element("div.intervals", {}, ...bars.map((bar, position) => this.#bar(bar, bars[position - 1], width)));
    });
    const { warmed_at: warmedAt } = this.store.run.data;
    const shade = element("div.warm-up-shade", { style: this.axis.position(start, warmedAt) });
    fill(this.drawing, warmedAt > start ? [shade, ...tracks] : tracks);
    this.#markSelection();
  }

  /** @param {Bar} bar @param {Bar | undefined} previous @param {number} width */
  #bar(bar, previous, width) {
    const { clock } = this.store.run;
    const text = bar.isMerged ? "" : bar.text;
    const title = `${text || "Zoom in for details"}\n${clock.number(bar.start)} – ${clock.text(bar.end)}`;
    const drawn = element(`div.interval.${bar.style}`, { title, style: this.axis.position(bar.start, bar.end) });
    const letters = (/** @type {number} */ start, /** @type {number} */ end) =>
      ((this.axis.share(end) - this.axis.share(start)) * width) / LETTER_WIDTH;
    const inside = letters(bar.start, bar.end);
    const before = letters(previous?.end ?? -Infinity, bar.start);
    drawn.classList.toggle("wide", inside > 1);
    const needed = text.length + 1;
    if (bar.operation !== undefined && inside < needed && before > needed + 2) drawn.dataset.label = text;
    else if (inside > Math.min(needed, 7)) drawn.append(text);
    if (!bar.isMerged) this.#bars.set(drawn, bar);
    return drawn;
  }

  #markSelection() {
    const { operation } = this.store.view.selection;
    for (const [drawn, bar] of this.#bars) {
      const isSelected = operation !== undefined && bar.operation === operation;
      if (drawn instanceof Element) drawn.classList.toggle("selected", isSelected);
    }
  }

  /**
   * Selects an operation, the event with which another bar starts, or the event at the pointer.
   * @param {number} time
   * @param {EventTarget | null} target
   */
  #click(time, target) {
    const { run } = this.store;
    const bar = this.#bars.get(target);
    if (bar?.operation !== undefined) return this.store.selectOperation(bar.operation);
    const first = bar && run.eventsAt(bar.start).find((event) => !bar.node || event.node === bar.node);
    this.store.select(first ?? run.eventAt(time));
  }
}

/**
 * Joins the narrow bars of each style that would touch.
 * @param {Bar[]} bars
 * @param {number} shortest The time that the narrowest bar covers.
 */
function merged(bars, shortest) {
  /** @type {Map<string, Bar>} */
  const latest = new Map();
  return bars.flatMap((bar) => {
    if (bar.end - bar.start > shortest) return bar;
    const previous = latest.get(bar.style);
    if (previous && bar.start < previous.end + shortest) {
      previous.end = Math.max(previous.end, bar.end);
      previous.isMerged = true;
      return [];
    }
    const copy = { ...bar };
    latest.set(bar.style, copy);
    return copy;
  });
}
