// Keeps the view in the fragment of the URL, such as `#run=original&event=40&panel=state`.

/** @import { Store } from "./store.js" */
/** @import { View } from "./types.js" */

export function readAddress() {
  return new URLSearchParams(location.hash.slice(1));
}

/**
 * Writes the parts of the view that differ from the initial view.
 * @param {string} run
 * @param {Store} store
 */
export function writeAddress(run, store) {
  const initial = parameters(store.initial);
  const current = parameters(store.view);
  // Without a tab, a link to an event opens the trace.
  if (current.event !== initial.event) initial.tab = "trace";
  const changed = Object.entries(current).filter(([name, value]) => value !== initial[name]);
  try {
    history.replaceState(null, "", `#${new URLSearchParams([["run", run], ...changed])}`);
  } catch {
    // Safari limits the rate of these calls. The next change writes the complete address again.
  }
}

/** @param {URLSearchParams} address @param {Store} store */
export function restoreView(address, store) {
  const wanted = { ...parameters(store.initial), ...Object.fromEntries(address) };
  const { panel, level, search, node, type } = wanted;
  const tab = address.get("tab") ?? (address.has("event") ? "trace" : wanted.tab);
  const [start, end] = wanted.range.split("_").map(Number);
  /** @type {View["range"]} */
  const range = start < end && Number.isFinite(end - start) ? [start, end] : undefined;
  store.update({ tab, panel, range, selection: store.initial.selection, missing: undefined });
  store.setFilter({ level, search, node, type, line: undefined });
  if (wanted.log) store.selectLog(Number(wanted.log));
  else if (wanted.operation) store.selectOperation(Number(wanted.operation));
  else if (Number(address.get("event") ?? NaN) >= 0) store.selectEvent(Number(wanted.event));
  if (address.has("range")) store.zoom(range);
  store.showSelectedRow();
}

/** @param {View} view @returns {Record<string, string>} */
function parameters({ tab, panel, selection, filter, range }) {
  const { level, search, node, type } = filter;
  const { event, operation, log } = selection;
  return {
    tab,
    event: String(event?.id ?? ""),
    operation: operation === event?.operation ? "" : String(operation ?? ""),
    log: String(log ?? ""),
    panel,
    level,
    search,
    node,
    type,
    range: range?.map(Math.round).join("_") ?? "",
  };
}
