// The pane beside the event table: the details of the selected event, and below them its source and state.

import { clusterPanel } from "./cluster-panel.js";
import { eventDetails, eventTitle } from "./details.js";
import { element, fill, placeholder } from "./dom.js";
import { fieldPanel } from "./field-panel.js";
import { sourcePanel } from "./source-panel.js";
import { splitter } from "./splitter.js";
import { statePanel } from "./state-panel.js";

/** @import { Store } from "./store.js" */
/** @import { TraceEvent } from "./types.js" */

/**
 * @typedef {object} Panel
 * @property {string} name
 * @property {string} title
 * @property {HTMLElement} [control] A control that is shown next to the tabs while the panel is open.
 * @property {(pane: HTMLElement, event: TraceEvent) => void} draw
 */

/** @param {HTMLElement} inspector @param {Store} store */
export function mountInspector(inspector, store) {
  const { run } = store;
  const title = element("div.toolbar.event-title");
  const details = element("dl.details");
  fill(inspector, title, details, run.data.is_redacted && placeholder("This report omits source, state and logs."));
  inspector.before(splitter(inspector, "width"));
  store.subscribe(["selection"], () => {
    const { event } = store.view.selection;
    details.scrollTop = 0;
    fill(title, event && eventTitle(store, event));
    fill(details, event && eventDetails(store, event));
  });

  const panels = [];
  if (run.functions.length > 0) panels.push(sourcePanel(store));
  if (run.states.windows.length > 0) panels.push(statePanel(store), fieldPanel(store));
  inspector.classList.toggle("narrow", panels.length === 0);
  if (run.servers.length > 0) panels.push(clusterPanel(store));
  if (panels.length > 0) mountPanels(inspector, store, panels);
}

/** @param {HTMLElement} inspector @param {Store} store @param {Panel[]} panels */
function mountPanels(inspector, store, panels) {
  const buttons = panels.map(({ name, title }) =>
    element("button", { role: "tab", click: () => store.update({ panel: name }) }, title),
  );
  const controls = panels.map((panel) => panel.control);
  const pane = element("div.panel", { role: "tabpanel" });
  const lower = element("div.panels", {}, element("nav.tabs", { role: "tablist" }, buttons, controls), pane);
  inspector.append(splitter(lower, "height"), lower);

  store.subscribe(["panel"], () => pane.scrollTo(0, 0));
  store.subscribe(["selection", "panel", "field", "location", "tab"], () => {
    const { selection, tab } = store.view;
    const open = panels.find(({ name }) => name === store.view.panel) ?? panels[0];
    panels.forEach((panel, position) => {
      buttons[position].ariaSelected = String(panel === open);
      if (panel.control) panel.control.hidden = panel !== open;
    });
    if (selection.event && tab === "trace") open.draw(pane, selection.event);
  });
}
