// Keeps the list of runs up to date. Ticked boxes, open folds, scrolled tables and the keyboard focus survive an update.
async function refresh() {
  const status = document.getElementById("status");
  try {
    const response = await fetch(location.href);
    const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
    const ticked = [...document.querySelectorAll("input:checked")].map((box) => box.id);
    const scrolled = [...document.querySelectorAll(".scroll[id]")].map((table) => [table.id, table.scrollLeft]);
    const focused = document.activeElement;
    for (const fold of document.querySelectorAll("details[open]")) fresh.getElementById(fold.id)?.setAttribute("open", "");
    for (const part of document.querySelectorAll("[data-live]")) {
      const content = fresh.getElementById(part.id).innerHTML;
      if (part !== focused && part.innerHTML !== content) part.innerHTML = content;
    }
    for (const box of document.querySelectorAll("input")) box.checked = ticked.includes(box.id);
    for (const [id, left] of scrolled) document.getElementById(id)?.scrollTo({ left });
    if (!focused.isConnected) document.getElementById(focused.id)?.focus({ preventScroll: true });
    status.textContent = "live";
  } catch {
    status.textContent = "the server does not answer";
  }
  setTimeout(refresh, 2000);
}
if (document.getElementById("status")) refresh();
