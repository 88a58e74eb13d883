// Formats times, which are nanoseconds.

/** @import { Range, RunData } from "./types.js" */

const MILLISECOND = 1e6;
const SECOND = 1e9;

export class Clock {
  /** @param {RunData} data */
  constructor(data) {
    const length = data.span[1] - data.span[0];
    this.origin = data.origin;
    /** A history file may have dates or plain numbers. They are shown as they are in the file. */
    this.labels = data.time_labels && new Map(data.time_labels);
    this.digits = length < 10 * MILLISECOND ? 3 : 1;
  }

  /** The title of a column of times. */
  get heading() {
    return this.labels ? "Time" : "ms";
  }

  /** @param {number} time */
  number(time) {
    if (this.labels) return this.labels.get(time) ?? "";
    return ((time - this.origin) / MILLISECOND).toFixed(this.digits);
  }

  /** @param {number} time */
  text(time) {
    return this.labels ? this.number(time) : `${this.number(time)} ms`;
  }

  /**
   * Up to `most` labelled times for an axis.
   * @param {Range} range
   * @param {number} most
   */
  ticks([start, end], most) {
    const least = Math.max(1, (end - start) / most);
    const ticks = [];
    if (this.labels) {
      let free = start;
      for (const [time, text] of this.labels) {
        if (time < free || time >= end) continue;
        ticks.push({ time, text });
        free = time + least;
      }
      return ticks;
    }
    const power = 10 ** Math.floor(Math.log10(least));
    const step = power * ([1, 2, 5].find((digit) => digit * power >= least) ?? 10);
    const [scale, unit] = step >= SECOND ? [SECOND, "s"] : [MILLISECOND, "ms"];
    for (let count = Math.ceil((start - this.origin) / step); count * step < end - this.origin; count++) {
      ticks.push({ time: this.origin + count * step, text: `${(count * step) / scale} ${unit}` });
    }
    return ticks;
  }
}

/** @param {number} nanoseconds */
export function durationText(nanoseconds) {
  if (nanoseconds >= SECOND) return `${(nanoseconds / SECOND).toFixed(2)} s`;
  return `${Number((nanoseconds / MILLISECOND).toPrecision(3))} ms`;
}
