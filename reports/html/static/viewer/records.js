// The History and Logs tabs: tables that can be searched, and that follow the selection.

import { dropdown, element, fill, find, reveal, searchBox, soft } from "./dom.js";
import { matches } from "./filter.js";
import { counted, distinctSorted } from "./lists.js";
import { choices } from "./toolbar.js";

/** @import { Store } from "./store.js" */
/** @import { Selection } from "./types.js" */

/**
 * @typedef {object} Item
 * @property {string} node
 * @property {number} start
 * @property {number} end
 * @property {string[]} cells
 * @property {string} style
 * @property {() => void} select
 * @property {(selection: Selection) => boolean} isSelected
 */

/** @param {HTMLElement} tab @param {Store} store */
export function mountHistory(tab, store) {
  const { clock, data } = store.run;
  /** @type {Item[]} */
  const items = data.operations.map(({ index, client, server, request, response, outcome, error, start, end }) => {
    const style = data.counterexample.includes(index) ? "counterexample" : outcome;
    return {
      node: client,
      start,
      end: end ?? Infinity,
      cells: [
        clock.text(start),
        end === null ? "" : clock.text(end),
        client,
        server,
        request,
        response,
        outcome,
        error,
      ],
      style: index === data.culprit ? "culprit" : style,
      select: () => store.selectOperation(index),
      isSelected: (selection) => selection.operation === index,
    };
  });
  const columns = ["Invoked", "Completed", "Client", "Server", "Request", "Response", "Outcome", "Error"];
  mountRecords(tab, store, "operation", columns, items);
}

/** @param {HTMLElement} tab @param {Store} store */
export function mountLogs(tab, store) {
  /** @type {Item[]} */
  const items = store.run.data.logs.map(({ server, time, text }, index) => ({
    node: server,
    start: time,
    end: time,
    cells: [store.run.clock.text(time), server, text],
    style: "log",
    select: () => store.selectLog(index),
    isSelected: (selection) => selection.log === index,
  }));
  mountRecords(tab, store, "line", ["Time", "Node", "Line"], items);
}

/**
 * @param {HTMLElement} tab
 * @param {Store} store
 * @param {string} noun
 * @param {string[]} columns
 * @param {Item[]} items
 */
function mountRecords(tab, store, noun, columns, items) {
  const used = [...columns.keys()].filter((column) => items.some((item) => item.cells[column]));
  const cells = (/** @type {string} */ tag, /** @type {string[]} */ texts) =>
    used.map((column) => element(tag, {}, texts[column]));
  const dblclick = () => store.update({ tab: "trace" });
  const rows = items.map((item) =>
    element(`tr.${item.style}`, { click: item.select, dblclick }, cells("td", item.cells)),
  );
  const pane = find(tab, ".records");
  const heading = element("thead", {}, element("tr", {}, cells("th", columns)));
  fill(pane, element("table", {}, heading, element("tbody", {}, rows)));

  const nodes = dropdown("Node", choices("All nodes", distinctSorted(items.map((item) => item.node))), filter);
  const search = searchBox(`Search ${noun}s`, filter);
  const count = soft("");
  fill(find(tab, ".toolbar"), nodes, search, count);
  store.subscribe(["range"], filter);
  store.subscribe(["selection", "tab"], showSelection);

  function filter() {
    const [start, end] = store.view.range ?? [-Infinity, Infinity];
    items.forEach((item, position) => {
      const isInRange = item.start <= end && item.end >= start;
      const isOfNode = !nodes.value || item.node === nodes.value;
      rows[position].hidden = !(isInRange && isOfNode && matches(item.cells.join(" ").toLowerCase(), search.value));
    });
    count.textContent = counted(rows.filter((row) => !row.hidden).length, noun);
  }

  function showSelection() {
    if (!tab.classList.contains("active")) return;
    const { selection } = store.view;
    const selected = rows[items.findIndex((item) => item.isSelected(selection))];
    const nearest = rows.findLast((row, position) => !row.hidden && items[position].start <= selection.time);
    pane.querySelector(".selected, .nearest")?.classList.remove("selected", "nearest");
    if (selected) selected.classList.add("selected");
    else nearest?.classList.add("nearest");
    reveal(pane, selected ?? nearest);
  }
}
