// The time axis of the overview and of each plot: ticks, the cursor, and zooming. All axes show the same range.

import { element, fill } from "./dom.js";

/** @import { Store } from "./store.js" */

/** Pixels. */
const SHORTEST_DRAG = 5;
const TICK_SPACING = 90;
export const LETTER_WIDTH = 6.2;

export class TimeAxis {
  /**
   * @param {HTMLElement} area The axis spans its width.
   * @param {Store} store
   * @param {(time: number, target: EventTarget | null) => void} click
   */
  constructor(area, store, click) {
    this.area = area;
    this.store = store;
    this.click = click;
    this.ticks = element("div");
    this.cursor = element("div.cursor");
    this.brush = element("div.brush", { hidden: true });
    area.classList.add("time-area");
    area.prepend(this.ticks);
    area.append(this.brush, this.cursor);
    this.#listen();
    this.onChange(() => this.#drawTicks());
    store.subscribe(["selection"], () => this.#drawCursor());
  }

  /**
   * Calls `draw` now, and whenever the range or the width changes, unless the axis is hidden.
   * @param {() => void} draw
   */
  onChange(draw) {
    const drawIfVisible = () => this.area.clientWidth > 0 && draw();
    this.store.subscribe(["range"], drawIfVisible);
    new ResizeObserver(drawIfVisible).observe(this.area);
  }

  get range() {
    return this.store.view.range ?? this.store.run.data.span;
  }

  /**
   * The position of a time, from 0 at the left edge to 1 at the right edge.
   * @param {number} time
   */
  share(time) {
    const [start, end] = this.range;
    return Math.max(0, Math.min(1, (time - start) / (end - start || 1)));
  }

  /** @param {number} start @param {number} end */
  position(start, end) {
    return `left:${100 * this.share(start)}%;width:${100 * (this.share(end) - this.share(start))}%`;
  }

  /**
   * Changes the length of the range, while `anchor` keeps its position.
   * @param {number} factor
   * @param {number} anchor
   */
  scale(factor, anchor) {
    const [first, last] = this.store.run.data.span;
    const [start, end] = this.range;
    const length = Math.max(1, (end - start) * factor);
    const wanted = start + this.share(anchor) * (end - start - length);
    const left = Math.max(first, Math.min(last - length, wanted));
    this.store.zoom(length < last - first ? [left, left + length] : undefined);
  }

  /** @param {MouseEvent} event */
  #timeAt(event) {
    const [start, end] = this.range;
    const { left, width } = this.area.getBoundingClientRect();
    return start + Math.max(0, Math.min(1, (event.clientX - left) / width)) * (end - start);
  }

  #drawTicks() {
    const width = this.area.clientWidth;
    const { clock, data } = this.store.run;
    // Dates and timestamps from a history file need more room.
    const labelWidth = clock.isInSeconds ? 0 : (clock.text(data.span[1]).length + 6) * LETTER_WIDTH;
    const ticks = clock.ticks(this.range, width / Math.max(TICK_SPACING, labelWidth));
    const axis = ticks.map(({ time, text }) => {
      const hasRoom = (1 - this.share(time)) * width > (text.length + 2) * LETTER_WIDTH;
      return element("span.axis-tick", { style: `left:${100 * this.share(time)}%` }, hasRoom && text);
    });
    fill(this.ticks, axis);
    this.#drawCursor();
  }

  #drawCursor() {
    const { time } = this.store.view.selection;
    this.cursor.hidden = time < this.range[0] || time > this.range[1];
    this.cursor.style.setProperty("--at", `${100 * this.share(time)}%`);
    const label = element("span", {}, this.store.run.clock.text(time));
    fill(this.cursor, label);
    const cover = label.getBoundingClientRect();
    for (const tick of this.ticks.children) {
      const { left, right } = tick.getBoundingClientRect();
      tick.classList.toggle("covered", left < cover.right && cover.left < right);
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
      if (times) this.brush.style.cssText = this.position(times[0], times[1]);
    });
    this.area.addEventListener("pointerup", (event) => {
      const times = dragged(event);
      if (times) this.store.zoom([times[0], times[1]]);
      else if (press) this.click(this.#timeAt(press), press.target);
    });
    this.area.addEventListener("lostpointercapture", () => {
      press = undefined;
      this.brush.hidden = true;
    });
    this.area.addEventListener("dblclick", () => this.store.zoom(undefined));
    this.area.addEventListener("wheel", (event) => {
      if (!event.ctrlKey && !event.metaKey) return;
      event.preventDefault();
      this.scale(Math.exp(event.deltaY / 200), this.#timeAt(event));
    });
  }
}
