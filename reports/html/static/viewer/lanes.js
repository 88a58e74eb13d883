// The sequence diagram in the event table: a lane for each node, or one for a collapsed group of nodes.

import { element, shape } from "./dom.js";
import { groupBy } from "./lists.js";

/** @import { Run } from "./run.js" */
/** @import { TraceEvent } from "./types.js" */

/** Pixels, as in trace.css. */
export const ROW_HEIGHT = 24;
const MIDDLE = ROW_HEIGHT / 2;
const NARROWEST = 18;
const WIDEST = 40;
const STATUS_KINDS = ["invoke", "complete", "start", "kill", "pause", "resume"];

export class Lanes {
  /**
   * The groups that the user has expanded (true) or collapsed (false).
   * @type {Map<string, boolean>}
   */
  #chosen = new Map();
  /** @type {{ group: string, nodes: string[] }[]} */
  #lanes = [];
  #spacing = WIDEST;

  /** @param {Run} run */
  constructor(run) {
    this.run = run;
    const nodes = run.trace.nodes.toSorted((a, b) => a.kind.localeCompare(b.kind));
    this.groups = groupBy(nodes, (node) => node.group || `${node.kind}s`);
  }

  get width() {
    return this.#lanes.length * this.#spacing;
  }

  /**
   * Collapses the clients, and then the replica groups, if their lanes do not fit.
   * @param {number} room Pixels.
   */
  layOut(room) {
    const allFit = this.run.trace.nodes.length * NARROWEST <= room;
    const serversFit = (this.run.servers.length + 1) * NARROWEST <= room;
    this.#lanes = [...this.groups].flatMap(([group, members]) => {
      const nodes = members.map((node) => node.name);
      const fits = allFit || group === "servers" || (serversFit && group !== "clients");
      return (this.#chosen.get(group) ?? fits) ? nodes.map((node) => ({ group, nodes: [node] })) : [{ group, nodes }];
    });
    this.#spacing = Math.max(NARROWEST, Math.min(WIDEST, Math.floor(room / this.#lanes.length)));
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
      const names = lanes.map(({ nodes }) => {
        const name = isExpanded ? this.#shortName(nodes[0], group) : `×${nodes.length}`;
        return element("b", { title: nodes.join(", ") }, name);
      });
      const hasHeading = lanes.length > 1 || !isExpanded || lanes[0].nodes[0].startsWith(group);
      return element(
        "div.lane-group",
        { style: `width:${lanes.length * this.#spacing}px` },
        hasHeading && element("button", { click, title, "aria-expanded": isExpanded }, group),
        element("div", {}, names),
      );
    });
    return element("div.lane-names", {}, groups);
  }

  /**
   * The slice of the diagram in an event's row.
   * @param {TraceEvent} event
   */
  draw(event) {
    const svg = shape("svg", { width: this.width, height: ROW_HEIGHT, "aria-hidden": "true" });
    // Statuses are recorded by time. Among simultaneous events, `turn` is the one at which the lane's status changes.
    const simultaneous = this.run.eventsByTime.get(event.time) ?? [event];
    for (const { nodes } of this.#lanes) {
      const x = this.#x(nodes[0]);
      const turn = simultaneous.findLast((other) => changesStatus(other, nodes[0])) ?? simultaneous[0];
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

  /**
   * `g1s2` becomes `s2` in a narrow lane of the group `g1`.
   * @param {string} node
   * @param {string} group
   */
  #shortName(node, group) {
    const fits = (node.length + 1) * 7.5 <= this.#spacing;
    if (fits) return node;
    return (node.startsWith(group) && node.slice(group.length)) || node.replace(/^(process|client) /, "");
  }

  /** @param {string | undefined} node */
  #x(node) {
    const position = this.#lanes.findIndex((lane) => lane.nodes.includes(node ?? ""));
    return position < 0 ? undefined : Math.floor((position + 0.5) * this.#spacing) + 0.5;
  }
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
