// The cluster at the time of the selected event: active faults, and each server's role and latest log lines.

import { element, fill, link, soft } from "./dom.js";

/** @import { Panel } from "./inspector.js" */
/** @import { Store } from "./store.js" */

const LOG_LINES = 4;

/** @param {Store} store @returns {Panel} */
export function clusterPanel(store) {
  const { run } = store;
  const { faults, logs } = run.data;

  /** @param {string} server @param {number} time */
  function serverSection(server, time) {
    const role = run.roleAt(server, time);
    const earlier = logs.filter((line) => line.server === server && line.time <= time);
    const lines = earlier.slice(-LOG_LINES).map((line) => {
      const jump = link(run.clock.number(line.time), () => store.selectLog(logs.indexOf(line)));
      return element("p.entry", {}, jump, element("span", {}, line.text));
    });
    const isReported = role?.name === "leader" || role?.name === "role";
    const status = role && [isReported && soft("last seen as"), element("span.tag", {}, role.text)];
    const heading = element("h4", {}, element("b", {}, server), status);
    return element("section", {}, heading, lines);
  }

  /** @type {Panel["draw"]} */
  function draw(pane, { time }) {
    const active = faults.filter(({ start, end }) => start <= time && (time < end || end === run.data.span[1]));
    const lines = active.map(({ start, text }) => element("p.entry", {}, soft(run.clock.number(start)), text));
    const heading = element("h4", {}, element("b", {}, "Active faults"), active.length === 0 && soft("none"));
    const servers = run.servers.map((server) => serverSection(server, time));
    fill(pane, element("section", {}, heading, lines), servers);
  }
  return { name: "cluster", title: "Cluster", draw };
}
