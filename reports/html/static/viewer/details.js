// The upper part of the inspector: everything that was recorded about the selected event.

import { stopCommand } from "./commands.js";
import { element, link, soft } from "./dom.js";
import { messageText } from "./filter.js";
import { counted } from "./lists.js";
import { byField } from "./states.js";
import { pathText, valueText } from "./values.js";

/** @import { Child } from "./dom.js" */
/** @import { Store } from "./store.js" */
/** @import { Change, FileCall, Location, Message, Send, TraceEvent } from "./types.js" */

/** A longer value is shortened until it is clicked. */
const SHORT_VALUE = 110;

/** @param {Store} store @param {TraceEvent} event */
export function eventTitle({ run }, event) {
  const time = `${event.approximate_time ? "≈" : ""}${run.clock.text(event.time)}`;
  return [
    element("b", {}, event.label),
    element("span", {}, event.place),
    event.role && element("span.tag", {}, event.role),
    element("span.soft.trailing", {}, [idText(event), time].filter(Boolean).join(" · ")),
  ];
}

/** @param {Store} store @param {TraceEvent} event */
export function eventDetails(store, event) {
  const { node = "", sends = [], changes = [], files = [], errors = [], details = {} } = event;
  const isFailure = event.kind === "violation" || event.kind === "crash";
  const isFullyRecorded = event.code && !event.executed_by;
  const orNone = (/** @type {Child[]} */ lines) => (lines.length === 0 && isFullyRecorded ? [soft("none")] : lines);
  /** @type {[string, Child[]][]} */
  const sections = [
    ["Event", [event.text && element(isFailure ? "div.bad" : "div", {}, event.text)]],
    ["Raised", errors.map((error) => element("div.bad", {}, error))],
    ["Message", event.message ? messageLines(event.message) : []],
    [event.sender ? "Sent by" : "Cause", [causeLine(store, event)]],
    ["Operation", operationLines(store, event)],
    ["Role", [event.previous_role !== undefined && `${event.previous_role || "none"} → ${event.role || "none"}`]],
    ["Changes", orNone(orderedChanges(store, changes).map((change) => changeLine(store, node, change)))],
    ["Sends", orNone(sends.map((send) => sendLine(store, event, send)))],
    ["Disk", [...files.map((file) => fileLine(store, file)), event.synced && "sync requested"]],
    ["Calls", callLinks(store, event)],
  ];
  for (const [label, text] of Object.entries(details)) sections.push([label, [text]]);
  sections.push(["Key event", [event.key?.reason && soft(event.key.reason)]]);
  const elapsed = event.time - store.run.data.origin;
  if (store.run.trace.can_stop && elapsed > 0) sections.push(["Variables", [stopCommand(elapsed)]]);
  return sections
    .filter(([, lines]) => lines.some(Boolean))
    .map(([label, lines]) => element("div", {}, element("dt", {}, label), element("dd", {}, lines)));
}

/** @param {Store} store @param {string} node @param {Change} change */
export function changeLine(store, node, { path, action, before, after, at }) {
  const name = fieldLink(store, node, path, pathText(path));
  const value = (/** @type {string} */ tag, /** @type {Change["after"]} */ shown) =>
    shown === undefined ? soft("unset") : expandable(tag, valueText(shown, Infinity));
  const diff =
    action === "append" ? [" += ", value("ins", after)] : [" ", value("del", before), " → ", value("ins", after)];
  return element("div.change", {}, sourceLink(store, at), name, diff);
}

/** @param {Store} store @param {string} node @param {string[]} path @param {string} text */
export function fieldLink(store, node, path, text) {
  return link(text, () => store.update({ field: { node, path }, panel: "field" }), "Show the history of this field");
}

/**
 * The changes field by field: first those of the counterexample's keys, and last those of subnodes and the disk.
 * @param {Store} store
 * @param {Change[]} changes
 */
function orderedChanges({ run }, changes) {
  const rank = (/** @type {Change} */ { path }) => {
    if (path.some((segment) => run.keySegments.includes(segment))) return 0;
    return path[0] === "disk" || path[1]?.includes("/") ? 2 : 1;
  };
  return changes.flatMap(byField).sort((a, b) => rank(a) - rank(b));
}

/** @param {Store} store @param {TraceEvent} event */
function callLinks(store, { code = [] }) {
  return code.flatMap((call, position) => {
    const { name, first_line: line } = store.run.functions[call.function];
    const show = () => store.update({ panel: "source", location: { function: call.function, line } });
    return [position > 0 && ", ", link(name.slice(name.lastIndexOf(".") + 1), show, name)];
  });
}

/** @param {TraceEvent} event A fractional id only orders the event, as operations.js explains. */
function idText({ id }) {
  return Number.isInteger(id) ? `#${id}` : "";
}

/** @param {Message} message */
function messageLines(message) {
  const facts = [
    message.size !== undefined && counted(message.size, "byte"),
    message.connection && `connection ${message.connection}`,
  ];
  return [expandable("div", messageText(message), 4 * SHORT_VALUE), soft(facts.filter(Boolean).join(", "))];
}

/** @param {Store} store @param {TraceEvent} event */
function causeLine(store, event) {
  const cause = store.run.event(event.cause);
  const time = event.sent ?? cause?.time;
  if (time === undefined) return undefined;
  const name = cause && `${cause.node ?? cause.place} in ${idText(cause)} ${cause.label}`;
  const origin = name ? link(name, () => store.select(cause), "Go to the cause") : event.sender;
  const age = time < event.time && store.run.clock.duration(event.time - time);
  return element("div", {}, origin, age && soft(` ${age} earlier`));
}

/** @param {Store} store @param {TraceEvent} event */
function operationLines(store, event) {
  const events = store.run.eventsOf(event.operation ?? -1);
  const ends = events.filter(
    (end) => end !== event && end.id !== event.cause && (end.kind === "invoke" || end.kind === "complete"),
  );
  return ends.map((end) => {
    const when = soft(` ${end.kind}d ${store.run.clock.text(end.time)}`);
    const name = link(end.label, () => store.select(end));
    return element("div", {}, name, when);
  });
}

/** @param {Store} store @param {TraceEvent} event @param {Send} send */
function sendLine(store, event, { to, message, receipts = [], at }) {
  const included = receipts.flatMap((id) => store.run.event(id) ?? []);
  const fates = included.flatMap((receipt) => {
    const delay = store.run.clock.duration(receipt.time - event.time);
    const fate = { drop: "dropped", hold: "held" }[receipt.kind] ?? `+${delay}`;
    const jump = link(fate, () => store.select(receipt), "Go to the receipt");
    jump.classList.toggle("bad", receipt.kind === "drop");
    return [jump, " "];
  });
  return element("div", {}, sourceLink(store, at), `→ ${to} `, fates, expandable("span", messageText(message)));
}

/** @param {Store} store @param {FileCall} file */
function fileLine(store, file) {
  return element(
    "div",
    {},
    sourceLink(store, file.at),
    file.interrupted && element("span.bad", {}, "interrupted "),
    file.lost && element("span.bad", {}, "lost "),
    `${file.call} ${file.path}`,
    file.new_path && ` → ${file.new_path}`,
    file.size !== undefined && soft(` ${counted(file.size, "byte")}`),
    file.offset !== undefined && soft(` at offset ${file.offset}`),
    file.data && expandable("div", file.data, 4 * SHORT_VALUE),
  );
}

/** @param {Store} store @param {Location | undefined} location */
function sourceLink(store, location) {
  if (!location) return undefined;
  const click = () => store.update({ panel: "source", location });
  return element("button.link.location", { click, title: "Show this line" }, store.run.locationText(location));
}

/** @param {string} tag @param {string} text */
function expandable(tag, text, limit = SHORT_VALUE) {
  const shown = element(tag, {}, text.slice(0, limit));
  if (text.length > limit) shown.append(link("… more", () => shown.replaceChildren(text)));
  return shown;
}
