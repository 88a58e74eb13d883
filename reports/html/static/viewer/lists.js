// Helpers for arrays.

/**
 * The number of leading items that pass the test, by binary search.
 * @template T
 * @param {T[]} items
 * @param {(item: T) => boolean} test
 */
export function bisect(items, test) {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (test(items[middle])) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * Groups items by a key. Items whose key is undefined are left out.
 * @template T, K
 * @param {T[]} items
 * @param {(item: T) => K | undefined} keyOf
 * @returns {Map<K, T[]>}
 */
export function groupBy(items, keyOf) {
  const groups = new Map();
  for (const item of items) {
    const key = keyOf(item);
    if (key === undefined) continue;
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push(item);
  }
  return groups;
}

/** @param {string[]} names */
export function distinctSorted(names) {
  return [...new Set(names)].sort(new Intl.Collator("en", { numeric: true }).compare);
}

/** @param {number} number @param {string} noun */
export function counted(number, noun) {
  return `${number.toLocaleString("en")} ${noun}${number === 1 ? "" : "s"}`;
}
