// The sequence diagram in the event table: a lane for each node, or one for a collapsed group of nodes.

import { element, shape } from "./dom.js";
import { groupBy } from "./lists.js";

/** @import { Run } from "./run.js" */
/** @import { TraceEvent } from "./types.js" */

/** @typedef {{ group: string, nodes: string[], name: string, width: number }} Lane */

/** Pixels, as in trace.css. */
export const ROW_HEIGHT = 24;
const MIDDLE = ROW_HEIGHT / 2;
const NARROWEST = 22;
const WIDEST = 40;
const NAME_LETTER_WIDTH = 8;
const GROUP_LETTER_WIDTH = 6;
/** A longer name is truncated. */
const MOST_LETTERS = 12;
const STATUS_KINDS = ["invoke", "complete", "start", "kill", "pause", "resume"];

export class Lanes {
  /**
   * The groups that the user has expanded (true) or collapsed (false).
   * @type {Map<string, boolean>}
   */
  #chosen = new Map();
  /** @type {Lane[]} */
  #lanes = [];
  #hasRotatedNames = false;

  /** @param {Run} run */
  constructor(run) {
    this.run = run;
    this.groups = [...groupBy(run.clients, () => "clients"), ...run.serverGroups];
  }

  get width() {
    return totalWidth(this.#lanes);
  }

  /**
   * While the lanes do not fit, collapses the clients, then collapses the replica groups, and then rotates the names.
   * @param {number} room Pixels.
   */
  layOut(room) {
    const all = this.#lanesWith(() => true);
    const allServers = this.#lanesWith((group) => group !== "clients");
    const fewest = this.#lanesWith((group) => group === "servers");
    const lanes = [all, allServers].find((candidate) => totalWidth(candidate) <= room) ?? fewest;
    const isLong = (/** @type {Lane} */ lane) => lane.nodes.length === 1 && lane.name.length > 2;
    this.#hasRotatedNames = totalWidth(lanes) > room && lanes.some(isLong);
    const spare = Math.max(0, Math.floor((room - totalWidth(lanes)) / lanes.length));
    for (const lane of lanes) {
      if (this.#hasRotatedNames && isLong(lane)) lane.width = NARROWEST;
      else if (lane.width < WIDEST) lane.width = Math.min(WIDEST, lane.width + spare);
    }
    this.#lanes = lanes;
  }

  /**
   * Lanes that are just wide enough for their headings.
   * @param {(group: string) => boolean} isExpanded Applies unless the user has chosen.
   * @returns {Lane[]}
   */
  #lanesWith(isExpanded) {
    return this.groups.flatMap(([group, nodes]) => {
      const groupWidth = nodes.length > 1 ? textWidth(group, GROUP_LETTER_WIDTH) : 0;
      if (nodes.length > 1 && !(this.#chosen.get(group) ?? isExpanded(group))) {
        const name = `×${nodes.length}`;
        return { group, nodes, name, width: Math.max(textWidth(name, NAME_LETTER_WIDTH), groupWidth) };
      }
      return nodes.map((node) => {
        const name = nodes.length > 1 ? shortName(node, group) : node;
        const width = Math.max(textWidth(name, NAME_LETTER_WIDTH), Math.ceil(groupWidth / nodes.length));
        return { group, nodes: [node], name, width };
      });
    });
  }

  /** @param {() => void} redraw */
  heading(redraw) {
    const groups = [...groupBy(this.#lanes, (lane) => lane.group)].map(([group, lanes]) => {
      const isExpanded = lanes[0].nodes.length === 1;
      const click = () => {
        this.#chosen.set(group, !isExpanded);
        redraw();
      };
      const title = `${isExpanded ? "Collapse" : "Expand"} ${group}`;
      const names = lanes.map(({ nodes, name, width }) =>
        element("b", { title: nodes.join(", "), style: `width:${width}px` }, name),
      );
      const hasHeading = lanes.length > 1 || !isExpanded;
      return element(
        "div.lane-group",
        { style: `width:${totalWidth(lanes)}px` },
        hasHeading && element("button", { click, title, "aria-expanded": isExpanded }, group),
        element("div", {}, names),
      );
    });
    return element(this.#hasRotatedNames ? "div.lane-names.rotated" : "div.lane-names", {}, groups);
  }

  /**
   * The slice of the diagram in an event's row.
   * @param {TraceEvent} event
   */
  draw(event) {
    const svg = shape("svg", { width: this.width, height: ROW_HEIGHT, "aria-hidden": "true" });
    // Statuses are recorded by time. Among simultaneous events, `turn` is the one at which the lane's status changes.
    const simultaneous = this.run.eventsAt(event.time);
    for (const { nodes } of this.#lanes) {
      const x = this.#x(nodes[0]);
      const turn = simultaneous.findLast((other) => changesStatus(other, nodes[0])) ?? simultaneous[0] ?? event;
      const above = event.index > turn.index ? event.time : event.time - 1;
      const below = event.index >= turn.index ? event.time : event.time - 1;
      svg.append(path(`lane ${this.#status(nodes, above)}`, `M${x} 0v${MIDDLE}`));
      svg.append(path(`lane ${this.#status(nodes, below)}`, `M${x} ${MIDDLE}v${MIDDLE}`));
    }
    svg.append(...this.#marks(event));
    return svg;
  }

  /** @param {TraceEvent} event */
  #marks(event) {
    const x = this.#x(event.node);
    if (event.kind === "fault" || event.kind === "heal") {
      const targets = (event.targets ?? []).flatMap((target) => this.#x(target) ?? []);
      return targets.map((at) => path(event.kind === "fault" ? "solid" : "hollow", `M${at} 8l4 4l-4 4l-4-4z`));
    }
    if (x === undefined) return [];
    const sender = this.#x(event.sender);
    const dot = shape("circle", { class: event.changes || event.files ? "solid" : "hollow", cx: x, cy: MIDDLE, r: 3 });
    const bar = path("solid", `M${x - 4} ${MIDDLE - 1.5}h8v3h-8z`);
    switch (event.kind) {
      case "drop": {
        const end = x - 9 * Math.sign(x - (sender ?? x));
        return [path("dashed", `M${sender ?? x} ${MIDDLE}H${end}`), cross(end)];
      }
      case "hold":
        return [path("dashed", `M${sender ?? x} ${MIDDLE}H${x}`), dot];
      case "kill":
      case "crash":
      case "violation":
        return [cross(x)];
      case "invoke":
        return [...arrow(x, this.#x(event.server)), bar];
      case "complete":
        return [...arrow(this.#x(event.server), x), bar];
      case "send":
        return [...arrow(x, this.#x(event.sends?.[0].to)), dot];
      default:
        return [...arrow(sender, x), dot];
    }
  }

  /** @param {string[]} nodes @param {number} time */
  #status(nodes, time) {
    if (nodes.length > 1) return "collapsed";
    const operation = this.run.operationAt(nodes[0], time);
    if (operation) return operation.index === this.run.data.culprit ? "culprit" : "busy";
    return this.run.roleAt(nodes[0], time)?.name ?? "";
  }

  /** @param {string | undefined} node */
  #x(node) {
    const position = this.#lanes.findIndex((lane) => lane.nodes.includes(node ?? ""));
    if (position < 0) return undefined;
    return totalWidth(this.#lanes.slice(0, position)) + Math.floor(this.#lanes[position].width / 2) + 0.5;
  }
}

/** @param {Lane[]} lanes */
function totalWidth(lanes) {
  return lanes.reduce((sum, lane) => sum + lane.width, 0);
}

/** @param {string} text @param {number} letterWidth */
function textWidth(text, letterWidth) {
  return Math.max(NARROWEST, Math.min(text.length, MOST_LETTERS) * letterWidth + 6);
}

/**
 * `g1s2` becomes `s2` below the heading `g1`, `web-2` becomes `2` below `web`, and `process 3` becomes `3`.
 * @param {string} node
 * @param {string} group
 */
function shortName(node, group) {
  const rest = node.startsWith(group) ? node.slice(group.length).replace(/^[-_]/, "") : "";
  return rest || node.replace(/^(process|client) /, "");
}

/** @param {TraceEvent} event @param {string} node */
function changesStatus(event, node) {
  if (event.node !== node) return event.targets?.includes(node);
  return event.previous_role !== undefined || STATUS_KINDS.includes(event.kind);
}

/** @param {string} style @param {string} d */
function path(style, d) {
  return shape("path", { class: style, d });
}

/** @param {number} x */
function cross(x) {
  return path("cross", `M${x - 4} ${MIDDLE - 4}l8 8m0-8l-8 8`);
}

/** @param {number | undefined} from @param {number | undefined} to */
function arrow(from, to) {
  if (from === undefined || to === undefined || from === to) return [];
  const direction = Math.sign(to - from);
  const tip = to - 6 * direction;
  return [path("solid", `M${from} ${MIDDLE}H${tip}m0 0l${-5 * direction}-2.5v5z`)];
}
