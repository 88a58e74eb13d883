// The shell commands in a report, and the buttons that copy them.

import { find, findAll } from "./dom.js";

export function mountCommands() {
  for (const command of findAll(document, ".command")) {
    const button = find(command, ".copy");
    button.addEventListener("click", () => copy(find(command, "code"), button));
  }
  if (location.protocol !== "file:" || !location.pathname.endsWith("/report.html")) return;
  // The path replaces the run id. It stays absolute, because the page cannot know the user's working directory.
  const folder = decodeURIComponent(location.pathname).replace(/^\/(?=[A-Za-z]:)|\/report\.html$/g, "");
  const quoted = /^[\w./:@+-]+$/.test(folder) ? folder : `'${folder.replaceAll("'", "'\\''")}'`;
  for (const run of findAll(document, ".command .run")) run.textContent = quoted;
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
