// The event table. Only the rows in view are in the document.

import { element, fill, link, placeholder, soft } from "./dom.js";
import { noMatch } from "./filter.js";
import { Lanes, ROW_HEIGHT } from "./lanes.js";
import { counted } from "./lists.js";

/** @import { Store } from "./store.js" */
/** @import { TraceEvent } from "./types.js" */

const OVERSCAN = 4;
/** The share of the table's width that the lanes should take at most. */
const LANE_SHARE = 0.28;
const LANE_SHARE_WITHOUT_EFFECTS = 0.4;

export class EventTable {
  /** @type {Map<TraceEvent, HTMLElement>} */
  #drawn = new Map();

  /** @param {HTMLElement} pane @param {Store} store */
  constructor(pane, store) {
    this.pane = pane;
    this.store = store;
    this.lanes = new Lanes(store.run);
    this.heading = element("div.columns");
    this.body = element("div.event-rows", { role: "listbox", "aria-label": "Events" });
    fill(pane, this.heading, this.body);
    pane.classList.toggle("payloads", store.run.functions.length === 0);
    this.#layOut();
    store.subscribe(["rows"], () => this.#redraw());
    store.subscribe(["selection", "filter", "range"], () => this.#showSelection());
    pane.addEventListener("scroll", () => this.#draw());
    new ResizeObserver(() => {
      if (pane.clientWidth === 0) return;
      this.#layOut();
      this.#showSelection();
    }).observe(pane);
  }

  #layOut() {
    const { clock, data, recorded } = this.store.run;
    const longestPlace = recorded.reduce((longest, event) => Math.max(longest, event.place.length), 4);
    this.pane.style.setProperty("--place", `${Math.min(longestPlace, 20)}ch`);
    this.pane.style.setProperty("--time", `${Math.max(4, clock.number(data.span[1]).length) + 1}ch`);
    const hasEffects = recorded.some((event) => event.effect);
    this.lanes.layOut(this.pane.clientWidth * (hasEffects ? LANE_SHARE : LANE_SHARE_WITHOUT_EFFECTS));
    fill(
      this.heading,
      element("span.gutter"),
      element("span.time", {}, clock.heading),
      this.lanes.heading(() => this.#layOut()),
      element("span.place", {}, "Node"),
      element("span.summary", {}, "Event"),
      hasEffects && element("span.outcome", {}, "Effect"),
    );
    this.#redraw();
  }

  #redraw() {
    const { rows, filter } = this.store.view;
    const { events, trace } = this.store.run;
    const clear = link("Clear the filters", () => this.store.reset());
    this.#drawn.clear();
    this.body.style.height = `${(rows.length + 0.5) * ROW_HEIGHT}px`;
    fill(
      this.body,
      rows.length === 0 && placeholder(noMatch("event", filter.search !== "" && events.length < trace.total), clear),
    );
    this.#draw();
  }

  #showSelection() {
    const top = this.store.rowOf(this.store.view.selection.event) * ROW_HEIGHT;
    const height = this.pane.clientHeight - this.body.offsetTop;
    const current = this.pane.scrollTop;
    const nearest = Math.min(Math.max(current, top + 4 * ROW_HEIGHT - height), top - ROW_HEIGHT);
    const isJump = top < current - ROW_HEIGHT || top > current + height;
    this.pane.scrollTop = isJump ? top - 0.7 * height : nearest;
    this.#draw();
  }

  #draw() {
    const { rows, selection } = this.store.view;
    const first = Math.max(0, Math.floor(this.pane.scrollTop / ROW_HEIGHT) - OVERSCAN);
    const visible = rows.slice(first, first + Math.ceil(this.pane.clientHeight / ROW_HEIGHT) + 2 * OVERSCAN);
    for (const [event, row] of this.#drawn) {
      if (visible.includes(event)) continue;
      row.remove();
      this.#drawn.delete(event);
    }
    visible.forEach((event, offset) => {
      const row = this.#drawn.get(event) ?? this.#row(event, first + offset);
      if (!this.#drawn.has(event)) this.body.insertBefore(row, this.body.children.item(offset));
      this.#drawn.set(event, row);
      row.ariaSelected = String(event === selection.event);
      row.classList.toggle("linked", event.id === selection.event?.cause || event.cause === selection.event?.id);
    });
  }

  /** @param {TraceEvent} event @param {number} position */
  #row(event, position) {
    const { run, view } = this.store;
    const isServer = run.servers.includes(event.node ?? "");
    const isLast = position === view.rows.length - 1;
    const row = element(
      "div.event-row",
      {
        role: "option",
        style: `top:${position * ROW_HEIGHT}px`,
        "data-id": event.id,
        "data-kind": event.kind,
        click: () => this.store.select(event),
      },
      element("span.gutter", {}, this.#gap(position, "above"), isLast && this.#gap(position + 1, "below")),
      element("span.time", {}, event.approximate_time && "≈", run.clock.number(event.time)),
      this.lanes.draw(event),
      element("span.place", { title: event.place }, event.place),
      element("span.summary", { title: event.detail }, element("b", {}, event.label), " ", soft(event.detail)),
      event.effect && element(isServer ? "span.outcome" : "span.outcome.soft", { title: event.effect }, event.effect),
    );
    row.classList.toggle("failure", event === run.failure);
    row.classList.toggle("key-event", event.isMain);
    row.classList.toggle("raised", Boolean(event.errors));
    row.classList.toggle("new-role", event.previous_role !== undefined && event.kind !== "kill");
    return row;
  }

  /** @param {number} position @param {string} side */
  #gap(position, side) {
    const { rows } = this.store.view;
    const hidden = this.store.gapBefore(position).length;
    if (hidden > 0) {
      const title = `Show ${counted(hidden, "hidden event")}`;
      const click = () => this.store.expand(position);
      return element(`button.gap.${side}`, { title, click, tabindex: -1 }, `+${hidden}`);
    }
    const omitted = Math.floor((rows[position]?.id ?? 0) - (rows[position - 1]?.id ?? -1) - 1);
    const title = `The report omits ${counted(omitted, "event")} in this part of the run`;
    return omitted > 0 && element(`span.gap.${side}`, { title }, "⋯");
  }
}
