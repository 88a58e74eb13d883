// Syntax highlighting for Python.

import { element } from "./dom.js";

const KEYWORDS =
  "and as assert async await break case class continue def del elif else except finally for from if import in is " +
  "lambda match not or pass raise return try while with yield None True False";
const PATTERNS = {
  comment: /#.*|"""[\s\S]*?"""|'''[\s\S]*?'''/,
  string: /"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'/,
  keyword: new RegExp(`(?<!\\.)\\b(?:${KEYWORDS.replaceAll(" ", "|")})\\b`),
  number: /\b\d[\w.]*/,
};
const STYLES = Object.keys(PATTERNS);
const GROUPS = Object.values(PATTERNS).map((pattern) => `(${pattern.source})`);
const TOKEN = new RegExp(GROUPS.join("|"), "g");

/**
 * The content of each line, without the indentation of the first one.
 * @param {string[]} source
 */
export function highlighted(source) {
  const indentation = new RegExp(`^\\s{0,${Math.max(0, source[0].search(/\S/))}}`);
  const text = source.map((line) => line.replace(indentation, "")).join("\n");
  /** @type {(Node | string)[][]} */
  const lines = [[]];
  const add = (/** @type {string} */ token, style = "") => {
    token.split("\n").forEach((part, breaks) => {
      if (breaks > 0) lines.push([]);
      lines[lines.length - 1].push(style ? element(`span.syntax-${style}`, {}, part) : part);
    });
  };
  let end = 0;
  for (const match of text.matchAll(TOKEN)) {
    add(text.slice(end, match.index));
    add(match[0], STYLES[match.slice(1).findIndex(Boolean)]);
    end = match.index + match[0].length;
  }
  add(text.slice(end));
  return lines;
}
