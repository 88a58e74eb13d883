// A draggable border between two panes.

import { element } from "./dom.js";

/** @param {HTMLElement} pane The pane after the border. @param {"width" | "height"} dimension */
export function splitter(pane, dimension) {
  const handle = element(`div.splitter.${dimension}`, { role: "separator" });
  handle.addEventListener("pointerdown", (event) => {
    event.preventDefault();
    handle.setPointerCapture(event.pointerId);
  });
  handle.addEventListener("pointermove", (event) => {
    if (!handle.hasPointerCapture(event.pointerId)) return;
    const { right, bottom } = pane.getBoundingClientRect();
    const size = dimension === "width" ? right - event.clientX : bottom - event.clientY;
    const unit = dimension === "width" ? "vw" : "%";
    pane.style.setProperty(`--${dimension}`, `clamp(15${unit}, ${size}px, 85${unit})`);
  });
  return handle;
}
