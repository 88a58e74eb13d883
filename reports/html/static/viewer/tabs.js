// Switches between the tabs, and connects the pre-rendered tabs to the selection.

import { element, fill, find, findAll, link, soft } from "./dom.js";
import { mountWatch } from "./field-panel.js";
import { mountInspector } from "./inspector.js";
import { counted } from "./lists.js";
import { mountMetrics } from "./metrics.js";
import { mountHistory, mountLogs } from "./records.js";
import { EventTable } from "./table.js";
import { mountToolbar } from "./toolbar.js";

/** @import { Store } from "./store.js" */

/** @param {HTMLElement} root @param {Store} store */
export function mountTabs(root, store) {
  /** A tab is built when it is first opened. */
  const unbuilt = new Map([
    ["trace", mountTrace],
    ["history", mountHistory],
    ["logs", mountLogs],
    ["metrics", mountMetrics],
  ]);
  const tabs = findAll(root, ".tab");
  const buttons = tabs.map((tab) => {
    const click = () => store.update({ tab: tab.dataset.tab });
    return element("button", { role: "tab", click }, tab.ariaLabel ?? "");
  });
  fill(find(root, ".tabs"), buttons, store.run.events.length > 0 && overviewToggle(find(root, ".overview")));

  store.subscribe(["tab"], () => {
    const name = store.view.tab;
    const open = tabs.find((tab) => tab.dataset.tab === name);
    if (!open) return store.update({ tab: store.initial.tab });
    root.dataset.tab = name;
    tabs.forEach((tab, position) => {
      tab.classList.toggle("active", tab === open);
      buttons[position].ariaSelected = String(tab === open);
    });
    unbuilt.get(name)?.(open, store);
    unbuilt.delete(name);
  });
  connectLinks(root, store);
  mountWatch(find(root, ".watch"), store);
  mountSelection(find(root, ".selection"), store);
  const notice = element("p.notice.missing", { role: "status" });
  find(root, "header").append(notice);
  store.subscribe(["missing"], () => {
    fill(notice, store.view.missing && `The report does not include ${store.view.missing}.`);
  });
}

/**
 * Scrolls the page to the selected row. In a narrow window, the headline and the overview can fill the screen.
 * @param {HTMLElement} root
 */
export function scrollToSelection(root) {
  const target = root.querySelector(".missing:not(:empty), .tab.active :is(.event-row[aria-selected=true], .selected)");
  const { top = 0, bottom = 0 } = target?.getBoundingClientRect() ?? {};
  if (top < 0 || bottom > innerHeight) scrollBy(0, top - innerHeight / 2);
}

/** @param {HTMLElement} overview */
function overviewToggle(overview) {
  const click = () => {
    overview.hidden = !overview.hidden;
    button.textContent = overview.hidden ? "Show overview" : "Hide overview";
  };
  const button = element("button.trailing", { click }, "Hide overview");
  return button;
}

/** @param {HTMLElement} tab @param {Store} store */
function mountTrace(tab, store) {
  const { events, trace } = store.run;
  const windows = (trace.windows ?? []).map(({ first, last }) => `from #${first} to #${last}`).join(" and ");
  const included = `The report includes ${events.length.toLocaleString("en")} of ${counted(trace.total, "event")}.`;
  const where = windows && ` It has every event ${windows}, and elsewhere only operations and selected events.`;
  for (const notice of findAll(tab, ".notice")) fill(notice, events.length < trace.total && included + where);
  mountToolbar(find(tab, ".toolbar"), store);
  mountInspector(find(tab, ".inspector"), store);
  new EventTable(find(tab, ".event-table"), store);
}

/**
 * Makes each element with `data-operation` or `data-event` select that operation or event when clicked.
 * @param {HTMLElement} root
 * @param {Store} store
 */
function connectLinks(root, store) {
  const operations = findAll(root, "[data-operation]");
  for (const target of operations) {
    const select = () => store.selectOperation(Number(target.dataset.operation));
    target.addEventListener("click", select);
    target.addEventListener("keydown", ({ key }) => key === "Enter" && select());
    target.addEventListener("dblclick", () => store.update({ tab: "trace" }));
  }
  for (const target of findAll(root, "[data-event]")) {
    target.addEventListener("click", () => {
      store.update({ tab: "trace" });
      store.selectEvent(Number(target.dataset.event));
      scrollToSelection(root);
    });
  }
  store.subscribe(["selection"], () => {
    const selected = String(store.view.selection.operation);
    for (const target of operations) target.classList.toggle("selected", target.dataset.operation === selected);
  });
}

/**
 * Names the selected event in the footer of the other tabs.
 * @param {HTMLElement} bar
 * @param {Store} store
 */
function mountSelection(bar, store) {
  store.subscribe(["selection"], () => {
    const { event } = store.view.selection;
    if (!event) return;
    const show = link("Show in the trace", () => store.update({ tab: "trace" }));
    fill(bar, show, soft(store.run.clock.text(event.time)), soft(event.place), element("span", {}, event.label));
  });
}
