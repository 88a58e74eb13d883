// Starts the viewer. A report has one run, or a shrunk and an original run, of which one is visible.

import { readAddress, restoreView, writeAddress } from "./address.js";
import { mountCommands } from "./commands.js";
import { find, findAll } from "./dom.js";
import { handleKey } from "./keyboard.js";
import { Overview } from "./overview.js";
import { loadRun } from "./run.js";
import { Store } from "./store.js";
import { mountTabs, scrollToSelection } from "./tabs.js";

const roots = findAll(document, ".report");
/** @type {Map<HTMLElement, Promise<Store>>} */
const stores = new Map();

/** @param {HTMLElement} root */
async function mount(root) {
  const run = await loadRun(find(root, ".run-data").textContent);
  const store = new Store(run, root.dataset.tab ?? "");
  if (run.events.length > 0) new Overview(find(root, ".overview"), store);
  mountTabs(root, store);
  document.addEventListener("keydown", (press) => root.hidden || handleKey(press, root, store));
  store.subscribe(["tab", "panel", "selection", "filter", "range"], () => writeAddress(root.dataset.run ?? "", store));
  return store;
}

/** @param {string | null | undefined} name @param {URLSearchParams} [address] */
async function show(name, address) {
  const root = roots.find((each) => each.dataset.run === name) ?? roots[0];
  for (const each of roots) each.hidden = each !== root;
  const mounted = stores.get(root) ?? mount(root);
  stores.set(root, mounted);
  const store = await mounted;
  if (address) restoreView(address, store);
  writeAddress(root.dataset.run ?? "", store);
  root.classList.add("ready");
  if (["event", "operation", "log"].some((name) => address?.has(name))) scrollToSelection(root);
}

function followAddress() {
  const address = readAddress();
  show(address.get("run"), address);
}

document.documentElement.classList.add("scripted");
mountCommands();
for (const button of findAll(document, "[data-switch]")) {
  button.addEventListener("click", () => show(button.dataset.switch));
}
addEventListener("hashchange", followAddress);
if (location.hash) followAddress();
else show(undefined);
