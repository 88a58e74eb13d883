// Puts the pre-rendered plots of the Metrics tab on the time axis of the overview.

import { findAll } from "./dom.js";
import { TimeAxis } from "./time-axis.js";

/** @import { Store } from "./store.js" */

/** The x of the end of the run, as in charts.py. */
const SPAN = 1000;

/** @param {HTMLElement} tab @param {Store} store */
export function mountMetrics(tab, store) {
  combinePoints(tab);
  const [first, last] = [tab.dataset.start, tab.dataset.end].map((time) =>
    Number(BigInt(time ?? 0) - store.run.clock.base),
  );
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

/**
 * Copies the points of each operation type into the plot of all operations.
 * @param {HTMLElement} tab
 */
function combinePoints(tab) {
  for (const combined of tab.querySelectorAll(".combined .points")) {
    const parts = tab.querySelectorAll(`.one-type [class="${combined.classList}"]`);
    combined.setAttribute("d", [...parts].map((part) => part.getAttribute("d")).join(""));
  }
}
