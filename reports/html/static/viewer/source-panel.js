// The functions that an event called, with the executed lines marked.

import { dropdown, element, fill, link, placeholder, reveal, soft } from "./dom.js";
import { highlighted } from "./highlight.js";
import { counted } from "./lists.js";
import { pathText, valueText } from "./values.js";

/** @import { Panel } from "./inspector.js" */
/** @import { Store } from "./store.js" */
/** @import { Call, TraceEvent } from "./types.js" */

const MOST_NOTES = 3;
/** In a longer function of an external program, the lines that did not run are folded. */
const LONGEST_UNFOLDED = 20;

/** @param {Store} store @returns {Panel} */
export function sourcePanel(store) {
  const { functions } = store.run;
  const chooser = dropdown("Function", [], (value) => {
    store.update({ location: { function: Number(value), line: functions[Number(value)].first_line } });
  });
  const option = (/** @type {number} */ index) => new Option(functions[index].name, String(index));
  const called = element("optgroup", { label: "Called in this event" });
  const byName = [...functions.keys()].sort((a, b) => functions[a].name.localeCompare(functions[b].name));
  const prompt = element("option", { value: "", hidden: true }, "Go to function");
  chooser.append(prompt, called, element("optgroup", { label: "Called in this run" }, byName.map(option)));

  /** @type {Panel["draw"]} */
  function draw(pane, event) {
    const { location } = store.view;
    const calls = event.code ?? [];
    called.replaceChildren(...calls.map((call) => option(call.function)));
    chooser.value = "";
    const isOther = location && !calls.some((call) => call.function === location.function);
    const shown = isOther ? [{ function: location.function, lines: [] }] : calls;
    if (shown.length === 0) return fill(pane, withoutCode(store, event));

    const listings = shown.map((call) => listing(store, event, call));
    fill(pane, listings);
    const focused = listings[shown.findIndex((call) => call.function === location?.function)];
    pane.scrollTop = focused?.offsetTop ?? 0;
    if (location && location.line > functions[location.function].first_line)
      reveal(pane, pane.querySelector(".target"));
  }
  return { name: "source", title: "Source", control: chooser, draw };
}

/** @param {Store} store @param {TraceEvent} event */
function withoutCode(store, event) {
  const cause = store.run.event(event.cause);
  return placeholder(
    "No code was recorded for this event. ",
    cause && link("Go to its cause", () => store.select(cause)),
  );
}

/** @param {Store} store @param {TraceEvent} event @param {Call} call */
function listing(store, event, call) {
  const { file, name, first_line: first, source } = store.run.functions[call.function];
  const heading = element("h4", {}, element("b", {}, name), soft(`${file}:${first}`));
  if (!source) return element("section.listing", {}, heading, placeholder(`Executed lines: ${call.lines.join(", ")}`));

  const { location } = store.view;
  const isFocused = location?.function === call.function;
  const expand = () => store.update({ location: { function: call.function, line: first } });
  if (call.is_minor && !isFocused) {
    heading.append(link(`Show ${counted(call.lines.length, "executed line")}`, expand));
    return element("section.listing.collapsed", {}, heading);
  }

  const notes = notesOf(event).filter(({ at }) => at?.function === call.function);
  const lines = highlighted(source, file).map((tokens, offset) => {
    const line = first + offset;
    const hits = store.run.hits[call.function][line];
    const showHits = () => store.setFilter({ line: { function: call.function, line } });
    const texts = notes.filter(({ at }) => at?.line === line).map(({ text }) => text);
    if (texts.length > MOST_NOTES) texts.splice(MOST_NOTES, Infinity, `${texts.length - MOST_NOTES} more`);
    const row = element(
      "div.line",
      {},
      element("span.line-number", {}, String(line)),
      hits ? link(`${hits}×`, showHits, `List the ${counted(hits, "event")} that executed this line`) : soft(""),
      element("code", {}, tokens, texts.length > 0 && element("span.note", {}, texts.join("; "))),
    );
    row.classList.toggle("executed", call.lines.includes(line));
    row.classList.toggle("target", isFocused && location.line === line);
    return row;
  });
  if (!event.executed_by || isFocused || source.length <= LONGEST_UNFOLDED)
    return element("section.listing", {}, heading, lines);

  const isShown = (/** @type {number} */ offset) =>
    offset === 0 || call.lines.some((line) => Math.abs(line - first - offset) <= 1);
  const fold = () => element("div.line", {}, link("⋯", expand, "Show the whole function"));
  const folded = lines.map((row, offset) => (isShown(offset) ? row : isShown(offset - 1) && fold()));
  return element("section.listing", {}, heading, folded);
}

/**
 * The effects of an event, to show beside the lines that caused them.
 * @param {TraceEvent} event
 */
function notesOf({ changes = [], sends = [], files = [] }) {
  return [
    ...changes.map(({ at, path, action, after }) => ({
      at,
      text: `${pathText(path)} ${action === "append" ? "+=" : "="} ${valueText(after, 30)}`,
    })),
    ...sends.map(({ at, to, message }) => ({ at, text: `${message.type ?? "message"} → ${to}` })),
    ...files.map(({ at, call, path }) => ({ at, text: `${call} ${path}` })),
  ];
}
