// Keeps the page of `splitbrain serve` up to date while runs finish.

/** The HTML that the server last sent for each live part, by the part's id. */
const servedHtml = new Map([...document.querySelectorAll("[data-live]")].map((part) => [part.id, part.innerHTML]));

/**
 * Replace a part of the page. Checkboxes, expanded rows, scroll positions and the keyboard focus are preserved.
 * @param {Element} part
 * @param {string} html
 */
function replacePart(part, html) {
  const checked = new Set([...part.querySelectorAll("input:checked")].map((box) => box.id));
  const expanded = new Map([...part.querySelectorAll("details")].map((details) => [details.id, details.open]));
  const scrolled = new Map(
    [...part.querySelectorAll(".list")].map((list) => [list.id, { left: list.scrollLeft, top: list.scrollTop }]),
  );
  const focused = document.activeElement;

  part.innerHTML = html;
  servedHtml.set(part.id, html);
  document.dispatchEvent(new Event("refreshed"));

  for (const box of part.querySelectorAll("input")) box.checked = checked.has(box.id);
  for (const details of part.querySelectorAll("details")) details.open = expanded.get(details.id) ?? details.open;
  for (const [id, position] of scrolled) document.getElementById(id)?.scrollTo(position);
  if (focused && !focused.isConnected) document.getElementById(focused.id)?.focus({ preventScroll: true });
}

async function refresh() {
  const status = document.getElementById("status");
  if (!status) return;
  try {
    const response = await fetch(location.href);
    const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
    for (const part of document.querySelectorAll("[data-live]")) {
      const html = fresh.getElementById(part.id)?.innerHTML ?? "";
      if (part !== document.activeElement && html !== servedHtml.get(part.id)) replacePart(part, html);
    }
    status.textContent = "live";
  } catch {
    status.textContent = "the server is not responding";
  }
  setTimeout(refresh, 2000);
}

refresh();
