// The shell commands in a report, and the buttons that copy them.

import { element, find, findAll } from "./dom.js";

export function mountCommands() {
  for (const command of findAll(document, ".command")) {
    const button = find(command, ".copy");
    button.addEventListener("click", () => copy(find(command, "code"), button));
  }
  const folder = reportFolder();
  for (const run of folder ? findAll(document, ".command .run") : []) run.textContent = quoted(folder);
}

/**
 * The command that stops the visible run and writes core files.
 * @param {number} nanoseconds The time since the start of the run.
 */
export function stopCommand(nanoseconds) {
  const isShrunk = find(document, ".report:not([hidden])").dataset.run === "shrunk";
  const folder = `${reportFolder() || "RUN"}${isShrunk ? "/smallest" : ""}`;
  const code = element("code", {}, `splitbrain replay --stop-at ${nanoseconds / 1e6}ms ${quoted(folder)}`);
  const button = element("button.copy", { type: "button" }, "Copy");
  button.addEventListener("click", () => copy(code, button));
  return element("div.command", { title: "Stop the servers at this time, and write core files for gdb" }, code, button);
}

/** The run directory, or "" if it is unknown. It is absolute, because the page cannot know the working directory. */
function reportFolder() {
  if (location.protocol !== "file:" || !location.pathname.endsWith("/report.html")) return "";
  return decodeURIComponent(location.pathname).replace(/^\/(?=[A-Za-z]:)|\/report\.html$/g, "");
}

/** @param {string} path */
function quoted(path) {
  return /^[\w./:@+-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
}

/** @param {HTMLElement} code @param {HTMLElement} button */
async function copy(code, button) {
  try {
    await navigator.clipboard.writeText(code.textContent);
    button.textContent = "Copied";
  } catch {
    getSelection()?.selectAllChildren(code);
    button.textContent = "Selected";
  }
  setTimeout(() => button.replaceChildren("Copy"), 1500);
}
