// The shell commands in a report, and the buttons that copy them.

import { element, find, findAll } from "./dom.js";

/** Splits a command that needs a run directory into its start, the run, and the subdirectory of a shrunk run. */
const RUN_COMMAND = /^(splitbrain (?:replay|shrink) (?:--stop-at crash )?)'?(.+?)(\/smallest)?'?$/;
const RUN_ID = /^(latest$|[0-9a-f]{12}\b)/;

/** The run as a command names it, or "" if the page is a copy outside of the run directory. */
let runArgument = "";

/** Removes the commands that need the run directory from a copy of the page, and adapts them if the directory moved. */
export function mountCommands() {
  const isReport = location.pathname.endsWith("/report.html");
  const path = isReport ? decodeURIComponent(location.pathname).replace(/^\/(?=[A-Za-z]:)/, "") : "";
  const [, folder = "", name = "", shrunk = ""] = /^(.*?\/([^/]+))(\/smallest)?\/report\.html$/.exec(path) ?? [];
  const commands = findAll(document, ".command").map((command) => {
    const code = find(command, "code");
    const button = find(command, ".copy");
    button.addEventListener("click", () => copy(code, button));
    const [, start, run = "", subdirectory = ""] = RUN_COMMAND.exec(code.textContent) ?? [];
    return { command, code, start, run, subdirectory };
  });
  const named = commands.find(({ run }) => run && run.split("/").at(-1) === name);
  // An absolute path works in any working directory. A server does not reveal it.
  const directory = location.protocol === "file:" ? folder : (named?.run ?? name);
  runArgument = named || RUN_ID.test(name) ? directory + shrunk : "";
  for (const { command, code, start, run, subdirectory } of commands.filter(({ run }) => run)) {
    const isRecordedPath = run.includes("/") && `/${directory}`.endsWith(`/${run}`);
    if (!runArgument) command.remove();
    else if (!isRecordedPath) code.textContent = start + quoted(directory + (shrunk || subdirectory));
  }
}

/**
 * The command that stops the visible run and writes core files.
 * @param {number} nanoseconds The time since the start of the run.
 */
export function stopCommand(nanoseconds) {
  if (!runArgument) return undefined;
  const isShrunk = find(document, ".report:not([hidden])").dataset.run === "shrunk";
  const folder = `${runArgument}${isShrunk ? "/smallest" : ""}`;
  const code = element("code", {}, `splitbrain replay --stop-at ${nanoseconds / 1e6}ms ${quoted(folder)}`);
  const button = element("button.copy", { type: "button" }, "Copy");
  button.addEventListener("click", () => copy(code, button));
  return element("div.command", { title: "Stop the servers at this time, and write core files for gdb" }, code, button);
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
