// Puts the pre-rendered plots of the Metrics tab on the time axis of the overview.

import { findAll } from "./dom.js";
import { TimeAxis } from "./time-axis.js";

/** @import { Store } from "./store.js" */

/** The x of the end of the run, as in charts.py. */
const SPAN = 1000;

/** @param {HTMLElement} tab @param {Store} store */
export function mountMetrics(tab, store) {
  const [first, last] = [Number(tab.dataset.start), Number(tab.dataset.end)];
  for (const plots of findAll(tab, ".plots")) {
    const axis = new TimeAxis(plots, store, (time) => store.select(store.run.eventAt(time)));
    axis.onChange(() => {
      const [left, right] = axis.range.map((time) => (SPAN * (time - first)) / (last - first || 1));
      for (const svg of plots.querySelectorAll("svg")) {
        svg.setAttribute("viewBox", `${left} 0 ${right - left || SPAN} ${svg.getAttribute("height")}`);
      }
    });
  }
}
