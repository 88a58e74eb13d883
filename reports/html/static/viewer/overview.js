// The timeline above the tabs. A click selects, and a drag zooms in.

import { element, fill } from "./dom.js";
import { tracksOf } from "./tracks.js";

/** @import { Store } from "./store.js" */
/** @import { Bar } from "./tracks.js" */

/** Pixels. */
const SHORTEST_DRAG = 5;
const TICK_SPACING = 90;
const LETTER_WIDTH = 6.2;

export class Overview {
  /** @type {Map<EventTarget | null, Bar>} */
  #bars = new Map();

  /** @param {HTMLElement} pane @param {Store} store */
  constructor(pane, store) {
    this.store = store;
    this.tracks = tracksOf(store.run);
    this.drawing = element("div.drawing");
    this.cursor = element("div.cursor");
    this.brush = element("div.brush", { hidden: true });
    this.area = element("div.time-area", {}, this.drawing, this.brush, this.cursor);
    const buttons = element(
      "div.zoom",
      {},
      element("button", { title: "Zoom out", click: () => this.#scale(2, store.view.selection.time) }, "−"),
      element("button", { title: "Zoom in", click: () => this.#scale(0.5, store.view.selection.time) }, "+"),
      element("button", { title: "Show the whole run", click: () => store.zoom(undefined) }, "fit"),
    );
    const names = this.tracks.map(({ name }) => element("div.track-name", { title: name }, name));
    fill(pane, element("div", {}, buttons, names), this.area);
    pane.classList.toggle("dense", this.tracks.length > 9);

    this.#listen();
    store.subscribe(["range"], () => this.#draw());
    store.subscribe(["selection"], () => this.#drawCursor());
    new ResizeObserver(() => this.#draw()).observe(this.area);
  }

  get #range() {
    return this.store.view.range ?? this.store.run.data.span;
  }

  /**
   * The position of a time, from 0 at the left edge to 1 at the right edge.
   * @param {number} time
   */
  #share(time) {
    const [start, end] = this.#range;
    return Math.max(0, Math.min(1, (time - start) / (end - start || 1)));
  }

  /** @param {MouseEvent} event */
  #timeAt(event) {
    const [start, end] = this.#range;
    const { left, width } = this.area.getBoundingClientRect();
    return start + Math.max(0, Math.min(1, (event.clientX - left) / width)) * (end - start);
  }

  /** @param {number} start @param {number} end */
  #position(start, end) {
    return `left:${100 * this.#share(start)}%;width:${100 * (this.#share(end) - this.#share(start))}%`;
  }

  #draw() {
    const width = this.area.clientWidth;
    if (width === 0) return;
    const [start, end] = this.#range;
    const ticks = this.store.run.clock.ticks(this.#range, width / TICK_SPACING);
    const axis = ticks.map(({ time, text }) => {
      const hasRoom = (1 - this.#share(time)) * width > text.length * LETTER_WIDTH;
      return element("span.axis-tick", { style: `left:${100 * this.#share(time)}%` }, hasRoom && text);
    });
    this.#bars.clear();
    const tracks = this.tracks.map((track) => {
      const bars = track.bars.filter((bar) => bar.start <= end && bar.end >= start);
      return element("div.intervals", {}, ...bars.map((bar) => this.#bar(bar, bars, width)));
    });
    fill(this.drawing, axis, tracks);
    this.#drawCursor();
  }

  /** @param {Bar} bar @param {Bar[]} track @param {number} width */
  #bar(bar, track, width) {
    const { clock } = this.store.run;
    const title = `${bar.text}\n${clock.number(bar.start)} – ${clock.text(bar.end)}`;
    const drawn = element(`div.interval.${bar.style}`, { title, style: this.#position(bar.start, bar.end) });
    const letters = (/** @type {number} */ start, /** @type {number} */ end) =>
      ((this.#share(end) - this.#share(start)) * width) / LETTER_WIDTH;
    const inside = letters(bar.start, bar.end);
    const before = letters(track[track.indexOf(bar) - 1]?.end ?? -Infinity, bar.start);
    drawn.classList.toggle("wide", inside > 1);
    const needed = bar.text.length + 1;
    if (bar.operation !== undefined && inside < needed && before > needed + 2) drawn.dataset.label = bar.text;
    else if (inside > Math.min(needed, 7)) drawn.append(bar.text);
    this.#bars.set(drawn, bar);
    return drawn;
  }

  #drawCursor() {
    const { time, operation } = this.store.view.selection;
    this.cursor.hidden = time < this.#range[0] || time > this.#range[1];
    this.cursor.style.setProperty("--at", `${100 * this.#share(time)}%`);
    fill(this.cursor, element("span", {}, this.store.run.clock.text(time)));
    for (const [drawn, bar] of this.#bars) {
      const isSelected = operation !== undefined && bar.operation === operation;
      if (drawn instanceof Element) drawn.classList.toggle("selected", isSelected);
    }
  }

  #listen() {
    /** @type {PointerEvent | undefined} */
    let press;
    const dragged = (/** @type {PointerEvent} */ event) =>
      press && Math.abs(event.clientX - press.clientX) >= SHORTEST_DRAG
        ? [this.#timeAt(press), this.#timeAt(event)].sort((a, b) => a - b)
        : undefined;
    this.area.addEventListener("pointerdown", (event) => {
      if (event.button !== 0) return;
      press = event;
      this.area.setPointerCapture(event.pointerId);
    });
    this.area.addEventListener("pointermove", (event) => {
      const times = dragged(event);
      this.brush.hidden = !times;
      if (times) this.brush.style.cssText = this.#position(times[0], times[1]);
    });
    this.area.addEventListener("pointerup", (event) => {
      const times = dragged(event);
      if (times) this.store.zoom([times[0], times[1]]);
      else if (press) this.#click(press);
    });
    this.area.addEventListener("lostpointercapture", () => {
      press = undefined;
      this.brush.hidden = true;
    });
    this.area.addEventListener("dblclick", () => this.store.zoom(undefined));
    this.area.addEventListener("wheel", (event) => {
      if (!event.ctrlKey && !event.metaKey) return;
      event.preventDefault();
      this.#scale(Math.exp(event.deltaY / 200), this.#timeAt(event));
    });
  }

  /**
   * Selects an operation, the event with which another bar starts, or the event at the pointer.
   * @param {PointerEvent} press
   */
  #click(press) {
    const { run } = this.store;
    const bar = this.#bars.get(press.target);
    if (bar?.operation !== undefined) return this.store.selectOperation(bar.operation);
    const first = run.events.find((event) => event.time === bar?.start && (!bar.node || event.node === bar.node));
    this.store.select(first ?? run.eventAt(this.#timeAt(press)));
  }

  /**
   * Changes the length of the range, while `anchor` keeps its position.
   * @param {number} factor
   * @param {number} anchor
   */
  #scale(factor, anchor) {
    const [first, last] = this.store.run.data.span;
    const [start, end] = this.#range;
    const length = Math.max(1, (end - start) * factor);
    const wanted = start + this.#share(anchor) * (end - start - length);
    const left = Math.max(first, Math.min(last - length, wanted));
    this.store.zoom(length < last - first ? [left, left + length] : undefined);
  }
}
