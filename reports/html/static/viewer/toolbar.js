// The filters above the event table.

import { dropdown, element, fill, searchBox, soft } from "./dom.js";
import { LEVELS, levelOf } from "./filter.js";
import { counted, distinctSorted } from "./lists.js";

/** @import { Store } from "./store.js" */

/** A history may have a client for each operation. A search finds the others. */
const MOST_CHOICES = 1000;

/** @param {HTMLElement} toolbar @param {Store} store */
export function mountToolbar(toolbar, store) {
  const { run } = store;
  const nodeNames = [...run.clients, ...run.servers];
  const kinds = distinctSorted(run.events.map((event) => event.kind));
  const messageTypes = distinctSorted(run.recorded.flatMap((event) => event.message?.type ?? []));

  const levels = levelButtons(store);
  const nodes = dropdown("Node", choices("All nodes", nodeNames), (node) => store.setFilter({ node }));
  const types = dropdown("Type", choices("All types", [...kinds, ...messageTypes]), (type) =>
    store.setFilter({ type }),
  );
  const search = searchBox("Search all events", (search) => store.setFilter({ search }));
  const clear = element("button.clear", { click: () => store.reset(), title: "Clear the filters" });
  fill(toolbar, element("div.segmented", {}, levels), nodes, types, search, clear);

  store.subscribe(["filter", "range"], () => {
    const { filter, range, rows } = store.view;
    for (const button of levels) button.ariaPressed = String(button.dataset.level === levelOf(filter));
    nodes.value = filter.node;
    types.value = filter.type;
    search.value = filter.search;
    clear.hidden = !(filter.search || filter.node || filter.type || filter.line || range);
    fill(clear, counted(rows.length, "event"), filter.line && ` at ${run.locationText(filter.line)}`, " ×");
  });
}

/**
 * The options of a filter.
 * @param {string} all
 * @param {string[]} names
 */
export function choices(all, names) {
  return [["", all], ...names.slice(0, MOST_CHOICES).map((name) => [name, name])];
}

/** @param {Store} store */
function levelButtons(store) {
  const counts = LEVELS.map(({ test }) => store.run.events.filter(test).length);
  return LEVELS.flatMap(({ name, title }, position) => {
    const addsEvents = counts[position] > (counts[position - 1] ?? 0);
    if (!addsEvents && name !== "all") return [];
    const click = () => store.setFilter({ level: name, search: "", type: "", line: undefined });
    return element("button", { click, "data-level": name }, title, " ", soft(counts[position].toLocaleString("en")));
  });
}
