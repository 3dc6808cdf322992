// Draws the consumer groups of a stream.

import { type Child, el, plural } from "../shared/dom.ts";
import { fromBase64, moment, nameOf } from "./format.ts";
import type { StreamGroup } from "./schemas.ts";
import { drawTable } from "./tables.ts";

export function drawGroups(groups: StreamGroup[]): Child {
  if (groups.length === 0) return el("p", { class: "muted" }, "It has no consumer group.");
  return groups.map(drawGroup);
}

function drawGroup({ name_base64 = "", last_id, consumers, pending, oldest = [] }: StreamGroup): HTMLElement {
  const shown = oldest.length < pending ? ` The table has the first ${oldest.length}.` : "";
  const summary = `It has ${plural(consumers, "consumer")}, and has got the entries up to ${last_id}.`;
  return el(
    "div",
    { class: "stack group" },
    el("h3", {}, `Group ${nameOf(fromBase64(name_base64))}`),
    el("p", { class: "muted" }, `${summary} Pending entries: ${pending.toLocaleString("en")}.${shown}`),
    pending > 0 &&
      drawTable(oldest, "", [
        { title: "Pending entry", cell: ({ id }) => id },
        { title: "Consumer", style: "name", cell: ({ consumer_base64 = "" }) => nameOf(fromBase64(consumer_base64)) },
        { title: "Delivered", optional: true, cell: ({ delivered }) => moment(delivered) },
        { title: "Deliveries", style: "figure", cell: ({ deliveries }) => String(deliveries) },
      ]),
  );
}
