// Shows what has happened lately: to members, layouts and refills.

import { byId, type Child, el } from "../shared/dom.ts";
import { update } from "../shared/render.ts";
import { clock, moment } from "./format.ts";
import { addressOf } from "./route.ts";
import type { Event as ClusterEvent } from "./schemas.ts";

/** Shows the events that the node observer has noticed, the latest first. With a member, it shows only those about it. */
export function drawEvents(events: ClusterEvent[], observer: string, member: string): void {
  const shown = events.filter(({ node }) => member === "" || node === member).reverse();
  update(byId("observer", HTMLElement), observer, () => `as ${observer} has seen them since it started`);
  update(byId("events", HTMLElement), [shown, new Date().getDate()], () =>
    shown.length > 0 ? shown.map(drawEvent) : el("li", { class: "muted" }, "None."),
  );
}

function drawEvent({ time, node, text, warning }: ClusterEvent): Child {
  const date = new Date(time);
  const isToday = date.toDateString() === new Date().toDateString();
  return el(
    "li",
    { class: warning && "warn" },
    el("time", { datetime: time, title: moment(time) }, isToday ? clock(date) : moment(time)),
    el("span", {}, node !== undefined && [el("a", { href: addressOf({ view: "node", id: node }) }, node), " "], text),
  );
}
