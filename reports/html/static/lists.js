// Sorting, search and copy buttons for the campaign page and `splitbrain serve`. The pages are readable without them.

/** The order that the user chose for each table, by the table's id.
 * @type {Map<string, {column: number, descending: boolean}>} */
const sortOrders = new Map();
const collator = new Intl.Collator("en", { numeric: true });
const searchBox = /** @type {HTMLInputElement | null} */ (document.getElementById("search"));

/**
 * @param {HTMLTableElement} table
 */
function sortTable(table) {
  const order = sortOrders.get(table.id);
  if (!order) return;
  // Without thousands separators, the collator compares numbers by value.
  const textOf = (/** @type {HTMLTableRowElement} */ row) =>
    (row.cells[order.column].textContent ?? "").replaceAll(",", "");
  const direction = order.descending ? -1 : 1;
  const [body] = table.tBodies;
  body.append(...[...body.rows].sort((a, b) => direction * collator.compare(textOf(a), textOf(b))));
  for (const heading of table.rows[0].cells) heading.ariaSort = null;
  table.rows[0].cells[order.column].ariaSort = order.descending ? "descending" : "ascending";
}

/**
 * @param {HTMLTableCellElement} heading
 */
function sortBy(heading) {
  const table = /** @type {HTMLTableElement} */ (heading.closest("table"));
  sortOrders.set(table.id, { column: heading.cellIndex, descending: heading.ariaSort === "ascending" });
  sortTable(table);
}

/** Show the rows in which every search term starts a word, so that "valid" does not match "invalid". */
function applySearch() {
  const wordsOf = (/** @type {string} */ text) => text.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];
  const terms = wordsOf(searchBox?.value ?? "");
  for (const row of document.querySelectorAll("[data-searched]")) {
    const words = [...row.querySelectorAll("td, small, dd")].flatMap((cell) => wordsOf(cell.textContent ?? ""));
    row.toggleAttribute("hidden", !terms.every((term) => words.some((word) => word.startsWith(term))));
  }
}

/**
 * @param {HTMLElement} button
 * @param {string} command
 */
async function copyCommand(button, command) {
  try {
    await navigator.clipboard.writeText(command);
  } catch {
    prompt("Copy this command:", command); // Pages that are served to another machine have no clipboard access.
    return;
  }
  const label = button.dataset.label ?? button.textContent;
  button.dataset.label = label;
  button.textContent = "Copied";
  setTimeout(() => button.replaceChildren(label), 1500);
}

/** Lets each report link back to this page, and opens the failure group that the address names. */
function linkReports() {
  for (const link of document.querySelectorAll("a")) {
    const group = link.closest(".failures tbody")?.querySelector("details");
    const address = location.pathname + (group ? `#${group.id}` : "");
    link.search = `${new URLSearchParams({ campaign: address })}`;
    link.addEventListener("click", () => history.replaceState(null, "", address)); // For the browser's Back button.
  }
  document.getElementById(location.hash.slice(1))?.setAttribute("open", "");
}

document.documentElement.classList.add("interactive");
if (document.querySelector("main.campaign")) linkReports();
searchBox?.addEventListener("input", applySearch);
document.addEventListener("click", ({ target }) => {
  if (!(target instanceof HTMLElement)) return;
  const heading = target.closest("th");
  if (heading?.querySelector(".sort")) sortBy(heading);
  if (target.dataset.copy) copyCommand(target, target.dataset.copy);
});
document.addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target === searchBox) return;
  event.preventDefault();
  searchBox?.focus();
});
document.addEventListener("refreshed", () => {
  document.querySelectorAll("table").forEach(sortTable);
  applySearch();
});
