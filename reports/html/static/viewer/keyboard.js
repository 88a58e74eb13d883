// The keyboard shortcuts. The footer of report.html lists them.

import { find, findAll } from "./dom.js";

/** @import { Store } from "./store.js" */

const PAGE = 15;

/** @param {KeyboardEvent} press @param {HTMLElement} root @param {Store} store */
export function handleKey(press, root, store) {
  const { key, target } = press;
  if (press.ctrlKey || press.metaKey || press.altKey || target instanceof HTMLSelectElement) return;
  if (target instanceof HTMLInputElement) {
    if (!["Enter", "Escape", "ArrowUp", "ArrowDown"].includes(key)) return;
    target.blur();
    if (store.view.tab !== "trace" && key === "Escape") return;
    if (store.view.tab === "trace" && key === "Enter") store.select(store.view.rows[0]);
  }
  /** @type {Record<string, () => void>} */
  const actions = {
    "/": () => focusSearch(root, store),
    v: () => store.select(store.run.failure),
    Escape: () => store.reset(),
    ...(store.view.tab === "trace" ? traceActions(store, press.shiftKey) : listActions(root)),
  };
  if (!(key in actions)) return;
  press.preventDefault();
  actions[key]();
}

/** @param {Store} store @param {boolean} staysOnNode @returns {Record<string, () => void>} */
function traceActions(store, staysOnNode) {
  const { run } = store;
  const { event } = store.view.selection;
  if (!event) return {};
  const step = (/** @type {number} */ direction) => {
    if (!staysOnNode) return store.step(direction);
    const events = run.events.filter((other) => other.node === event.node);
    store.select(events[events.indexOf(event) + direction]);
  };
  const ofOperation = (/** @type {string} */ kind) =>
    run.eventsOf(event.operation ?? -1).find((other) => other.kind === kind);
  return {
    ArrowUp: () => step(-1),
    ArrowDown: () => step(1),
    PageUp: () => store.step(-PAGE),
    PageDown: () => store.step(PAGE),
    Home: () => store.step(-Infinity),
    End: () => store.step(Infinity),
    ArrowLeft: () => store.select(run.event(event.cause) ?? ofOperation("invoke")),
    ArrowRight: () => store.select(run.effects.get(event.id)?.[0] ?? ofOperation("complete")),
    e: () => {
      store.expand(store.rowOf(event));
      store.select(event);
    },
  };
}

/** @param {HTMLElement} root @returns {Record<string, () => void>} */
function listActions(root) {
  const rows = findAll(root, ".tab.active .records tbody tr");
  if (rows.length === 0) return {};
  const position = rows.findIndex((row) => row.matches(".selected, .nearest"));
  return { ArrowUp: () => rows[position - 1]?.click(), ArrowDown: () => rows[position + 1]?.click() };
}

/** @param {HTMLElement} root @param {Store} store */
function focusSearch(root, store) {
  if (store.run.events.length === 0) return;
  if (!root.querySelector(".tab.active input")) store.update({ tab: "trace" });
  find(root, ".tab.active input").focus();
}
