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

/**
 * A search, a type or a source line applies to all events, regardless of the chosen level.
 * @param {Filter} filter
 */
export function levelOf(filter) {
  return filter.search.trim() || filter.type || filter.line ? "all" : filter.level;
}

/**
 * The events that pass the filter. A search also finds those outside of the range.
 * @param {Run} run
 * @param {Filter} filter
 * @param {Range} [range]
 */
export function filtered(run, filter, range) {
  const { search, node, type, line } = filter;
  const tests = LEVELS.filter(({ name }) => name === levelOf(filter)).map(({ test }) => test);
  if (range && !search.trim()) tests.push((event) => range[0] <= event.time && event.time <= range[1]);
  if (node) tests.push((event) => nodesOf(event).includes(node));
  if (type) tests.push((event) => event.kind === type || event.message?.type === type);
  if (line) {
    tests.push((event) => !event.repeats_code);
    tests.push((event) =>
      event.code?.some((call) => call.function === line.function && call.lines.includes(line.line)),
    );
  }
  const matches = matcher(search);
  if (search.trim()) tests.push((event) => matches(searchText(run, event)));
  return run.events.filter((event) => tests.every((test) => test(event)));
}

/**
 * Tests whether a text in lower case has all words of a search. A word such as `-ping` must be absent; `-1` is a number.
 * @param {string} search
 * @returns {(text: string) => boolean}
 */
export function matcher(search) {
  const words = search.toLowerCase().split(/\s+/);
  const excluded = words.filter((word) => /^-[a-z]/.test(word));
  return (text) =>
    words.every((word) => (excluded.includes(word) ? !text.includes(word.slice(1)) : text.includes(word)));
}

/** @param {string} noun @param {boolean} isPartial */
export function noMatch(noun, isPartial) {
  return isPartial ? `No ${noun} in this report matches, but it omits some ${noun}s. ` : `No ${noun} matches. `;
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
  if (event.searchText !== undefined) return event.searchText;
  const { changes = [], sends = [], files = [], code = [], errors = [], details = {}, message } = event;
  let text = `${event.place} ${event.label} ${event.detail} ${event.effect} ${event.text ?? ""}`;
  if (message) text += ` ${messageText(message)}`;
  for (const change of changes) text += ` ${pathText(change.path)}=${valueText(change.after)}`;
  for (const send of sends) text += ` ${messageText(send.message)}`;
  for (const file of files) text += ` ${file.path} ${file.data ?? ""}`;
  for (const call of code) text += ` ${run.functions[call.function].name}`;
  for (const detail of [...errors, ...Object.values(details)]) text += ` ${detail}`;
  event.searchText = text.toLowerCase();
  return event.searchText;
}
