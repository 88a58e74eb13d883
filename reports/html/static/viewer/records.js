// The History and Logs tabs: tables that can be searched, and that follow the selection.

import { dropdown, element, fill, find, placeholder, reveal, searchBox, soft } from "./dom.js";
import { matcher, noMatch } from "./filter.js";
import { ROW_HEIGHT } from "./lanes.js";
import { counted, distinctSorted } from "./lists.js";
import { choices } from "./toolbar.js";

/** @import { Store } from "./store.js" */

/**
 * @typedef {object} Item
 * @property {number} index
 * @property {string} node
 * @property {number} start
 * @property {number} end
 * @property {string} style
 * @property {string[]} texts The cells after those of the times.
 * @property {string} [searchText]
 * @property {HTMLElement} [row]
 */

/** Of a longer history, only this many rows around the visible ones are in the document. */
const DRAWN_ROWS = 200;

/** @param {HTMLElement} tab @param {Store} store */
export function mountHistory(tab, store) {
  const { clock, data } = store.run;
  const items = data.operations.map(
    ({ index, client, server, request, response, outcome, error, start, end, style }) => {
      const texts = [client, server, request, response, outcome, error];
      return { index, node: client, start, end: end ?? Infinity, style, texts };
    },
  );
  // The columns get the widths of their longest texts, so that they do not change with the rows in the document.
  const widths = items[0].texts.map((_, column) =>
    items.reduce((most, { texts }) => Math.max(most, texts[column].length), 0),
  );
  const time = clock.text(data.span[1]).length;
  const titles = ["Invoked", "Completed", "Client", "Server", "Request", "Response", "Outcome", "Error"];
  mountRecords(tab, store, "operation", titles, [time, time, ...widths], items);
}

/** @param {HTMLElement} tab @param {Store} store */
export function mountLogs(tab, store) {
  const items = store.run.data.logs.map(({ server, time, text }, index) => {
    return { index, node: server, start: time, end: time, style: "log", texts: [server, text] };
  });
  mountRecords(tab, store, "log", ["Time", "", "Node", "Line"], [1, 0, 1, 1], items);
}

/**
 * @param {HTMLElement} tab
 * @param {Store} store
 * @param {"operation" | "log"} kind
 * @param {string[]} titles
 * @param {number[]} widths The least width of each column, in characters. A column without a width is omitted.
 * @param {Item[]} items
 */
function mountRecords(tab, store, kind, titles, widths, items) {
  // Log lines wrap, so their positions are unknown unless all are drawn.
  const [noun, drawnRows] = kind === "log" ? ["line", items.length] : ["operation", DRAWN_ROWS];
  const { clock } = store.run;
  const pane = find(tab, ".records");
  const used = [...titles.keys()].filter((column) => widths[column] > 0);
  const headings = used.map((column) => element("th", { style: `min-width:${widths[column] + 5}ch` }, titles[column]));
  const body = element("tbody");
  const frame = element("div", {}, element("table", {}, element("thead", {}, element("tr", {}, headings)), body));
  const empty = placeholder(noMatch(noun, tab.querySelector(".notice") !== null));
  fill(pane, frame, empty);

  const nodes = dropdown("Node", choices("All nodes", distinctSorted(items.map((item) => item.node))), changeFilter);
  const search = searchBox(`Search ${noun}s`, changeFilter);
  const count = soft("");
  fill(find(tab, ".toolbar"), nodes, search, count);

  /** The items that pass the filters, those of them that the table lists, and the first one in the document. */
  let [matching, listed, first] = [items, items, 0];
  /** @type {HTMLElement | undefined} */
  let marked;
  store.subscribe(["range"], list);
  store.subscribe(["selection", "tab"], showSelection);
  pane.addEventListener("scroll", () => firstToDraw() !== first && draw());

  function changeFilter() {
    const matches = matcher(search.value);
    // A time must match as a whole, because its digits would contain most short values.
    const isSearched = (/** @type {number} */ time) => time < Infinity && clock.number(time) === search.value.trim();
    const isTime = /^-?[\d.:]+$/.test(search.value.trim());
    matching = items.filter((item) => {
      if (nodes.value && item.node !== nodes.value) return false;
      item.searchText ??= item.texts.join(" ").toLowerCase();
      return matches(item.searchText) || (isTime && (isSearched(item.start) || isSearched(item.end)));
    });
    store.moveTo(matching.map((item) => item.start));
    list();
  }

  function list() {
    const [start, end] = (!search.value.trim() && store.view.range) || [-Infinity, Infinity];
    listed = matching.filter((item) => item.start <= end && item.end >= start);
    count.textContent = counted(listed.length, noun);
    empty.hidden = matching.length > 0;
    frame.style.minHeight = `${(listed.length + 1) * ROW_HEIGHT}px`;
    draw();
    showSelection();
  }

  function firstToDraw() {
    const step = DRAWN_ROWS / 8;
    const wanted = step * (Math.floor(pane.scrollTop / ROW_HEIGHT / step) - 1);
    return Math.max(0, Math.min(listed.length - drawnRows, wanted));
  }

  function draw() {
    first = firstToDraw();
    frame.style.paddingTop = `${first * ROW_HEIGHT}px`;
    fill(body, listed.slice(first, first + drawnRows).map(rowOf));
  }

  /** @param {Item} item */
  function rowOf(item) {
    if (item.row) return item.row;
    const click = () => (kind === "log" ? store.selectLog(item.index) : store.selectOperation(item.index));
    const dblclick = () => store.update({ tab: "trace" });
    const texts = [clock.text(item.start), item.end < Infinity ? clock.text(item.end) : "", ...item.texts];
    const cells = used.map((column) => element("td", {}, texts[column]));
    item.row = element(`tr.${item.style}`, { click, dblclick }, cells);
    return item.row;
  }

  function showSelection() {
    if (!tab.classList.contains("active")) return;
    const { selection } = store.view;
    const selected = listed.findIndex((item) => item.index === selection[kind]);
    const position = selected >= 0 ? selected : listed.findLastIndex((item) => item.start <= selection.time);
    marked?.classList.remove("selected", "nearest");
    if (position < 0) return;
    if (position < first || position >= first + drawnRows) {
      pane.scrollTop = position * ROW_HEIGHT - pane.clientHeight / 2;
      draw();
    }
    marked = rowOf(listed[position]);
    marked.classList.add(selected >= 0 ? "selected" : "nearest");
    reveal(pane, marked);
  }
}
