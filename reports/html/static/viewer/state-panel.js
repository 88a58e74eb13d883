// The state of every node after the selected event, as a tree.

import { fieldLink } from "./details.js";
import { element, fill, link, placeholder, soft } from "./dom.js";
import { counted } from "./lists.js";
import { children, hasFields, overlap, segmentText, valueText } from "./values.js";

/** @import { Panel } from "./inspector.js" */
/** @import { Store } from "./store.js" */
/** @import { Path, TraceEvent, Value } from "./types.js" */

/** An object with more fields is closed at first. */
const FEW_FIELDS = 10;
/** The recorder writes this for a second reference to an object. */
const SHOWN_ELSEWHERE = "…";

/** @param {Store} store @returns {Panel} */
export function statePanel(store) {
  /**
   * The branches that the user has opened (true) or closed (false).
   * @type {Map<string, boolean>}
   */
  const chosen = new Map();
  const { run } = store;

  /** @type {Panel["draw"]} */
  function draw(pane, event) {
    const focus = focusedNode(store, event);
    const clients = [...run.states.writers.keys()];
    const nodes = [...new Set([focus, ...run.servers, ...clients])];
    if (!run.states.after(focus, event.id)) {
      return fill(pane, placeholder("No state was recorded for this part of the run."));
    }
    fill(pane, nodes.map(nodeSection));

    /** @param {string} branch @param {boolean} isOpen */
    function toggle(branch, isOpen) {
      const click = () => {
        chosen.set(branch, !isOpen);
        draw(pane, event);
      };
      return element("button.twist", { click, "aria-expanded": isOpen, "aria-label": branch });
    }

    /** @param {string} node */
    function nodeSection(node) {
      const isOpen = chosen.get(node) ?? node === focus;
      const role = (node === event.node && event.role) || run.roleAt(node, event.time)?.text;
      const section = element("section.node-state", { "data-node": node });
      const tag = role && element("span.tag", {}, role);
      const legend = isOpen && element("span.soft.trailing", {}, "last change");
      section.append(element("h4", {}, toggle(node, isOpen), element("b", {}, node), tag, legend));
      if (!isOpen) return section;
      const { memory, disk } = run.states.after(node, event.id) ?? {};
      if (run.isKilled(node, event))
        section.append(element("p.pending.unsure", {}, "Down. This was its memory before the kill."));
      if (event === run.failure) section.append(...pendingWork(store, node));
      section.append(...children(memory).flatMap(([segment, value]) => tree(node, ["memory", segment], value, 0)));
      if (children(disk).length > 0) section.append(...tree(node, ["disk"], disk, 0));
      return section;
    }

    /** @param {string} node @param {Path} path @param {Value} value @param {number} depth @returns {HTMLElement[]} */
    function tree(node, path, value, depth) {
      if (value === SHOWN_ELSEWHERE) return [];
      const branch = path.join("");
      const items = children(value);
      const isTouched = node === event.node && event.changes?.some((change) => overlap(change.path, path));
      const isWorthOpening = hasFields(value) && items.length <= FEW_FIELDS && valueText(value, 60).length > 50;
      const isOpen =
        items.length > 0 && (chosen.get(branch) ?? (isWorthOpening && (depth === 0 || Boolean(isTouched))));
      const writer = isOpen ? undefined : run.states.lastWriter(node, path, event.id);
      const row = element(
        writer === event ? "div.field.changed" : "div.field",
        { style: `--depth:${depth}`, "data-path": branch },
        items.length > 0 ? toggle(branch, isOpen) : element("span.twist"),
        fieldLink(store, node, path, segmentText(path[path.length - 1])),
        element("span.value", { title: valueText(value, 600) }, !isOpen && valueText(value, 120)),
        writer && link(run.clock.text(writer.time), () => store.select(writer), "Go to the last change"),
      );
      const below = isOpen ? items.flatMap(([segment, item]) => tree(node, [...path, segment], item, depth + 1)) : [];
      return [row, ...below];
    }
  }
  return { name: "state", title: "State", draw };
}

/**
 * The node whose handler ran, or else the server that a client reached last.
 * @param {Store} store
 * @param {TraceEvent} event
 */
function focusedNode({ run }, event) {
  const isServer = (node = "") => run.servers.includes(node);
  if (event.node && (event.code || isServer(event.node))) return event.node;
  const earlier = run.events.slice(0, event.index);
  const requests = earlier.filter(
    ({ kind, sender, node }) => kind === "deliver" && !isServer(sender) && isServer(node),
  );
  const hasKey = (/** @type {TraceEvent} */ { message }) =>
    Object.values(message?.fields ?? {}).some((value) => run.trace.keys?.includes(String(value)));
  return (requests.findLast(hasKey) ?? requests.at(-1))?.node ?? run.servers[0];
}

/**
 * The timers, messages and tasks of a server at the end of a liveness failure.
 * @param {Store} store
 * @param {string} node
 */
function pendingWork({ run }, node) {
  const final = run.trace.final_states?.find((state) => state.node === node);
  if (!final) return [];
  const { timers = ["none"], in_flight: messages = 0, tasks = [] } = final;
  const summary = final.is_up
    ? `Pending timers: ${timers.join(", ")}; ${counted(messages, "message")} in flight`
    : "Down at the end of the run";
  return [summary, ...tasks].map((text) => element("p.pending", {}, soft(text)));
}
