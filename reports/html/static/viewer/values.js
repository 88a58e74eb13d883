// Reads and formats recorded values. reports/events/values.py describes their encoding.

/** @import { Fields, Path, Value } from "./types.js" */

/** @param {Value | undefined} value @returns {value is Fields} */
export function isObject(value) {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/**
 * Whether the value is a dictionary or an instance of a class.
 * @param {Value | undefined} value
 */
export function hasFields(value) {
  return isObject(value) && !("$set" in value) && !("$raw" in value);
}

/**
 * The fields or elements of a value, each with its path segment.
 * @param {Value | undefined} value
 * @returns {[string, Value][]}
 */
export function children(value) {
  if (Array.isArray(value)) return value.map((item, index) => [`[${index}]`, item]);
  if (!isObject(value)) return [];
  if ("$set" in value) return children(value.$set);
  return Object.entries(value).filter(([segment]) => segment !== "$" && segment !== "$raw");
}

/** @param {Value | undefined} value @param {Path} path @returns {Value | undefined} */
export function valueAt(value, path) {
  if (path.length === 0) return value;
  const [segment, ...rest] = path;
  if (Array.isArray(value)) return valueAt(value[Number(segment.slice(1, -1))], rest);
  if (!isObject(value)) return undefined;
  return "$set" in value ? valueAt(value.$set, path) : valueAt(value[segment], rest);
}

/**
 * The value on one line of about `room` characters.
 * @param {Value | undefined} value
 * @returns {string}
 */
export function valueText(value, room = 4000) {
  if (value === undefined) return "unset";
  if (Array.isArray(value)) return `[${contentText(value, room)}]`;
  if (!isObject(value)) return clipped(JSON.stringify(value), room);
  if ("$raw" in value) return clipped(String(value.$raw), room);
  return value.$ ? `${value.$}(${contentText(value, room)})` : `{${contentText(value, room)}}`;
}

/** @param {Path} path */
export function pathText(path) {
  return path[0] === "memory" && path.length > 1 ? segmentText(path.slice(1).join("")) : path.join("");
}

/** @param {string} segment */
export function segmentText(segment) {
  return segment.replace(/^\./, "");
}

/**
 * Whether one path is a prefix of the other.
 * @param {Path} a
 * @param {Path} b
 */
export function overlap(a, b) {
  return a.every((segment, depth) => depth >= b.length || b[depth] === segment);
}

/** @param {Value | undefined} a @param {Value | undefined} b */
export function areEqual(a, b) {
  return a === b || JSON.stringify(a) === JSON.stringify(b);
}

/** @param {Value} value @param {number} room */
function contentText(value, room) {
  const separator = isObject(value) && value.$ ? "=" : ": ";
  let text = "";
  for (const [segment, item] of children(value)) {
    if (text) text += ", ";
    if (text.length >= room) return `${text}…`;
    if (hasFields(value)) text += segmentText(segment).replace(/^\[([^,]*)\]$/, "$1") + separator;
    text += valueText(item, room - text.length);
  }
  return text;
}

/** @param {string} text @param {number} room */
export function clipped(text, room) {
  const limit = Math.max(room, 24);
  return text.length > limit ? `${text.slice(0, limit)}…` : text;
}
