// The history of one field on one node, and its current value on all servers.

import { changeLine, fieldLink } from "./details.js";
import { element, fill, link, placeholder, reveal, soft } from "./dom.js";
import { bisect, counted, groupBy } from "./lists.js";
import { clipped, pathText, valueAt, valueText } from "./values.js";

/** @import { Panel } from "./inspector.js" */
/** @import { Run } from "./run.js" */
/** @import { Store } from "./store.js" */

/** The number of changes that are listed on each side of the selection. */
const NEARBY = 30;

/** @param {Store} store @returns {Panel} */
export function fieldPanel(store) {
  const { states, clock } = store.run;

  /** @type {Panel["draw"]} */
  function draw(pane, event) {
    if (!store.view.field) return fill(pane, placeholder("Click the name of a field to list its changes."));
    const { node, path } = store.view.field;
    const writers = states.writersOf(node, path);
    const past = bisect(writers, (writer) => writer.id <= event.id);
    const versions = writers.slice(Math.max(0, past - NEARBY), past + NEARBY).map((writer) => {
      const click = () => store.select(writer);
      const changes = states
        .changesOf(writer, path)
        .map((change) => changeLine(store, node, { ...change, at: undefined }));
      const title = element("div", {}, link(clock.text(writer.time), click), ` ${writer.label} `, soft(writer.place));
      return element(writer === writers[past - 1] ? "div.version.current" : "div.version", { click }, title, changes);
    });
    const more = (/** @type {string} */ text, /** @type {number} */ position) =>
      writers[position] && placeholder(link(text, () => store.select(writers[position])));
    fill(
      pane,
      element(
        "h4",
        {},
        element("b", {}, pathText(path)),
        soft(`on ${node}, ${counted(writers.length, "recorded change")}`),
      ),
      more("Earlier changes", past - NEARBY - 1),
      versions,
      more("Later changes", past + NEARBY),
    );
    reveal(pane, pane.querySelector(".current"));
  }
  return { name: "field", title: "Field history", draw };
}

/**
 * Compares the chosen field, or the key of the counterexample, across servers.
 * @param {HTMLElement} bar
 * @param {Store} store
 */
export function mountWatch(bar, store) {
  const { run } = store;
  const pathOfKey = keyPath(run);
  store.subscribe(["selection", "field"], () => {
    const path = store.view.field?.path ?? pathOfKey;
    const { event } = store.view.selection;
    if (!path || !event) return;
    const serversByValue = groupBy(run.servers, (node) => {
      const state = run.states.after(node, event.id);
      if (valueAt(state, path.slice(0, 2)) === undefined) return undefined;
      return path[0] === "memory" && run.isKilled(node, event) ? "down" : valueText(valueAt(state, path));
    });
    const values = [...serversByValue].map(([value, nodes]) => {
      const names = nodes.flatMap((node) => [fieldLink(store, node, path, node), " "]);
      return element("span", {}, names, element("code", { title: value }, clipped(value, 32)));
    });
    fill(bar, values.length > 0 && element("code.soft", {}, pathText(path)), values);
  });
}

/**
 * The first field of a server that is named after a key of the counterexample.
 * @param {Run} run
 */
function keyPath(run) {
  const writers = run.servers.flatMap((node) => run.states.writers.get(node) ?? []);
  const changes = writers.flatMap((event) => event.changes ?? []);
  return changes.find(({ path }) => path[0] === "memory" && run.keySegments.includes(path[path.length - 1]))?.path;
}
