// Formats times as reports/formatting/times.py does. They are nanoseconds since `base`.

/** @import { Range, RunData } from "./types.js" */

const MILLISECOND = 1e6;
const SECOND = 1e9;

export class Clock {
  /** @param {RunData} data */
  constructor(data) {
    this.data = data;
    this.base = BigInt(data.base);
    /** A history file may have dates or plain numbers instead. They are shown as they are in the file. */
    this.isInSeconds = data.times === "clock" || data.times === "nanoseconds";
    const durations = data.operations.slice(0, 100).flatMap(({ start, end }) => (end ?? start) - start || []);
    const median = durations.sort((a, b) => a - b)[durations.length >> 1] ?? Infinity;
    const resolution = Math.min(median, (data.span[1] - data.span[0]) / 100);
    this.digits = [1, 3].find((digits) => resolution >= MILLISECOND / 10 ** digits) ?? 6;
  }

  /** The title of a column of times. */
  get heading() {
    return this.isInSeconds ? "ms" : "Time";
  }

  /** @param {number} time */
  number(time) {
    const { origin, times, unit, zone } = this.data;
    if (this.isInSeconds) return ((time - origin) / MILLISECOND).toFixed(this.digits);
    if (times === "none") return "";
    const exact = this.base + BigInt(Math.round(time));
    if (times === "dates") return timeOfDay(exact + BigInt(zone));
    if (times === "positions") return String(exact + 1n);
    if (exact % BigInt(unit) === 0n) return String(exact / BigInt(unit));
    const number = Number(`${exact}e-${Math.log10(unit)}`);
    return Math.abs(number) < 1e-6 ? number.toFixed(9).replace(/0+$/, "") : String(number);
  }

  /** @param {number} time */
  text(time) {
    return this.number(time) + (this.isInSeconds ? " ms" : "");
  }

  /** @param {number} nanoseconds @returns {string} Empty if the history's times only order its events. */
  duration(nanoseconds) {
    if (!this.data.has_durations) return "";
    if (nanoseconds >= SECOND) return `${(nanoseconds / SECOND).toFixed(2)} s`;
    return `${Number((nanoseconds / MILLISECOND).toPrecision(3))} ms`;
  }

  /**
   * Up to `most` round times for an axis.
   * @param {Range} range
   * @param {number} most
   */
  ticks([start, end], most) {
    const least = Math.max(1, (end - start) / most);
    const power = 10 ** Math.floor(Math.log10(least));
    const step = power * ([1, 2, 5].find((digit) => digit * power >= least) ?? 10);
    const [scale, unit] = step >= SECOND ? [SECOND, "s"] : [MILLISECOND, "ms"];
    // The origin of a file's timestamps can be too far away for exact arithmetic. This round time is near.
    const shift = this.data.times === "positions" ? 1n : 0n;
    const origin = this.isInSeconds ? this.data.origin : -Number((this.base + shift) % BigInt(step));
    const ticks = [];
    for (let count = Math.ceil((start - origin) / step); count * step < end - origin; count++) {
      const time = origin + count * step;
      ticks.push({ time, text: this.isInSeconds ? `${(count * step) / scale} ${unit}` : this.number(time) });
    }
    return ticks;
  }
}

/** @param {bigint} nanoseconds Since 1970. */
function timeOfDay(nanoseconds) {
  const day = BigInt(86_400 * SECOND);
  const time = Number(((nanoseconds % day) + day) % day);
  const submilliseconds = String(time % MILLISECOND).padStart(6, "0");
  return new Date(Math.floor(time / MILLISECOND)).toISOString().slice(11, -1) + submilliseconds.replace(/0+$/, "");
}
