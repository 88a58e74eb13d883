// Syntax highlighting for Python, and for Go, C, C++ and Rust.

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
const BRACED_FILE = /\.(go|rs|[chi][chnlpx+]*)$/;
const BRACED_KEYWORDS =
  "async await break case catch const continue default defer do else fn for func go goto if let loop match mut " +
  "range return select static struct switch throw try var while true false nil NULL nullptr";
const BRACED_PATTERNS = {
  comment: /\/\/.*|\/\*[\s\S]*?\*\//,
  string: /"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])'|`[^`]*`/,
  keyword: new RegExp(`(?<!\\.)\\b(?:${BRACED_KEYWORDS.replaceAll(" ", "|")})\\b`),
  number: PATTERNS.number,
};
const STYLES = Object.keys(PATTERNS);
const [PYTHON_TOKEN, BRACED_TOKEN] = [PATTERNS, BRACED_PATTERNS].map((patterns) => {
  const groups = Object.values(patterns).map((pattern) => `(${pattern.source})`);
  return new RegExp(groups.join("|"), "g");
});

/**
 * The content of each line, without the indentation of the first one.
 * @param {string[]} source
 * @param {string} file
 */
export function highlighted(source, file) {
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
  for (const match of text.matchAll(BRACED_FILE.test(file) ? BRACED_TOKEN : PYTHON_TOKEN)) {
    add(text.slice(end, match.index));
    add(match[0], STYLES[match.slice(1).findIndex(Boolean)]);
    end = match.index + match[0].length;
  }
  add(text.slice(end));
  return lines;
}
