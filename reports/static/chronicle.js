// Filters the timeline, and scrolls it to the violation.
for (const chronicle of document.querySelectorAll(".chronicle")) {
  const [search, server, box, output] = ["[type=search]", "select", ".scroll", "output"].map(it => chronicle.querySelector(it));
  const rows = [...chronicle.querySelectorAll("tbody tr")], violation = chronicle.querySelector(".is-violation");
  const jump = () => violation && (box.scrollTop = violation.offsetTop + violation.offsetHeight - box.clientHeight * 0.8);
  // A check fails long after the requests of its story.
  const first = violation?.matches(".violation") && chronicle.querySelector(".is-value");
  const open = () => (first ? (box.scrollTop = first.offsetTop - box.clientHeight * 0.2) : jump());
  chronicle.addEventListener("input", () => {
    const text = search.value.toLowerCase();
    const kinds = [...chronicle.querySelectorAll("[type=checkbox]:not(:checked)")].flatMap(it => it.value.split(" "));
    const isFiltered = text || server.value || kinds.length;
    let matches = 0;
    for (const row of rows) {
      const place = row.cells[1].textContent, kind = row.classList[0];
      const fits = kind != "gap" && !kinds.includes(kind) && (!server.value || !place || place.split(" ").includes(server.value))
        && `${place} ${row.cells[2].textContent}`.toLowerCase().includes(text);
      matches += fits;
      row.hidden = isFiltered && !fits && row != violation;
    }
    output.textContent = isFiltered ? `${matches} of ${rows.filter(it => !it.matches(".gap")).length} rows match` : "";
    jump();
  });
  chronicle.querySelector("button")?.addEventListener("click", jump);
  chronicle.closest("details").addEventListener("toggle", open);
  open();
}
