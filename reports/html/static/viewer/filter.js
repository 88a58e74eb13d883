// Decides which events the table lists.

import { pathText, valueText } from "./values.js";

/** @import { Run } from "./run.js" */
/** @import { Filter, Message, Range, TraceEvent } from "./types.js" */

/** @type {{ name: string, title: string, test: (event: TraceEvent) => unknown }[]} */
export const LEVELS = [
  { name: "key", title: "Key events", test: (event) => event.isMain },
  { name: "related", title: "Related", test: (event) => event.key },
  { name: "changes", title: "Changes", test: (event) => event.key || event.changes || event.files },
  { name: "all", title: "All", test: () => true },
];

/** @type {WeakMap<TraceEvent, string>} */
const searchTexts = new WeakMap();

/**
 * A search, a type or a source line applies to all events, regardless of the chosen level.
 * @param {Filter} filter
 */
export function levelOf(filter) {
  return filter.search.trim() || filter.type || filter.line ? "all" : filter.level;
}

/** @param {Run} run @param {Filter} filter @param {Range} [range] */
export function filtered(run, filter, range) {
  const { search, node, type, line } = filter;
  const tests = LEVELS.filter(({ name }) => name === levelOf(filter)).map(({ test }) => test);
  if (range) tests.push((event) => range[0] <= event.time && event.time <= range[1]);
  if (node) tests.push((event) => nodesOf(event).includes(node));
  if (type) tests.push((event) => event.kind === type || event.message?.type === type);
  if (line) {
    tests.push((event) => !event.repeats_code);
    tests.push((event) =>
      event.code?.some((call) => call.function === line.function && call.lines.includes(line.line)),
    );
  }
  if (search.trim()) tests.push((event) => matches(searchText(run, event), search));
  return run.events.filter((event) => tests.every((test) => test(event)));
}

/**
 * Whether a text has all words of a search. A word such as `-ping` must be absent; `-1` is a number.
 * @param {string} text In lower case.
 * @param {string} search
 */
export function matches(text, search) {
  const words = search.toLowerCase().split(/\s+/);
  return words.every((word) => (/^-[a-z]/.test(word) ? !text.includes(word.slice(1)) : text.includes(word)));
}

/** @param {Message} message */
export function messageText({ type = "", fields = {}, data = "", is_decoded }) {
  if (is_decoded) return data;
  const content = Object.entries(fields).map(([name, value]) => `${name}=${valueText(value)}`);
  return [type, ...content, data].join(" ").trim();
}

/** @param {TraceEvent} event */
function nodesOf(event) {
  const receiver = event.kind === "send" ? event.sends?.[0].to : undefined;
  return [event.node, event.sender, event.server, receiver, ...(event.targets ?? [])];
}

/** @param {Run} run @param {TraceEvent} event */
function searchText(run, event) {
  const cached = searchTexts.get(event);
  if (cached !== undefined) return cached;
  const { changes = [], sends = [], files = [], code = [], errors = [], details = {} } = event;
  const parts = [
    [event.place, event.label, event.detail, event.effect, event.text, messageText(event.message ?? {})],
    changes.map((change) => `${pathText(change.path)}=${valueText(change.after)}`),
    sends.map((send) => messageText(send.message)),
    files.map((file) => `${file.path} ${file.data ?? ""}`),
    code.map((call) => run.functions[call.function].name),
    errors,
    Object.values(details),
  ];
  const text = parts.flat().join(" ").toLowerCase();
  searchTexts.set(event, text);
  return text;
}
