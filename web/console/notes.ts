// Shows what needs attention, in the words of `dynamo status`.

import { byId, el, fill, plural } from "../shared/dom.ts";
import type { Availability, Note, Overview, Status } from "./schemas.ts";

interface ClusterNote extends Note {
  /** The nodes that say so. */
  nodes: string[];
}

/** Further notes are folded away, unless they are urgent. */
const maxOpenNotes = 3;
const maxNamedNodes = 4;

/** The notes on the page, as JSON. They are only replaced if they change, so that people can select a command. */
let drawn = "";

/** Shows whether clients can read and write, in the colours of `dynamo status`. */
export function drawAvailability({ summary, available, strict }: Availability): void {
  const line = byId("availability", HTMLElement);
  line.className = `note ${!available ? "bad" : strict.may_fail === 0 ? "warn" : "good"}`;
  if (line.textContent !== summary) fill(line, summary); // screen readers announce each change
}

export function drawNotes(status: Status, overview: Overview): void {
  const all = collect(status, overview).sort((a, b) => Number(b.urgent) - Number(a.urgent));
  const json = JSON.stringify(all);
  if (json === drawn) return;
  drawn = json;
  const refusals = all.filter((note) => note.topic === "redis_refusals");
  const notes = all.filter((note) => !refusals.includes(note));
  drawRefusals(refusals);
  const more = notes.splice(Math.max(maxOpenNotes, notes.filter((note) => note.urgent).length));
  const fine = !all.some((note) => note.urgent) && el("p", { class: "note good" }, "Nothing needs attention.");
  fill(byId("first-notes", HTMLElement), notes.length > 0 ? notes.map(drawNote) : fine);
  fill(byId("more-notes", HTMLElement), more.map(drawNote));
  fill(byId("more-count", HTMLElement), plural(more.length, "more note"));
  byId("more", HTMLElement).hidden = more.length === 0;
}

/** Draws the refused commands of Redis as one note that opens. */
function drawRefusals(notes: ClusterNote[]): void {
  const urgent = notes.some((note) => note.urgent);
  const box = byId("refusals", HTMLElement);
  box.hidden = notes.length === 0;
  box.className = urgent ? "note bad" : "note";
  const summary = urgent
    ? "Redis commands were refused, so an application may not work"
    : "Redis commands were refused in the last day";
  fill(byId("refusals-summary", HTMLElement), summary);
  fill(byId("refusals-notes", HTMLElement), notes.map(drawNote));
}

/** Returns the notes of all nodes, each text once. */
function collect(status: Status, overview: Overview): ClusterNote[] {
  const notes = new Map<string, ClusterNote>();
  for (const { id, report, error } of overview.nodes) {
    for (const { text, urgent, topic } of report?.notes ?? []) {
      // All nodes know of a refill, each with other figures. Those of the node that is asked match the table.
      if (id !== status.node && status.members.some((member) => text.startsWith(`${member.id} is refilling `) && member.refill))
        continue;
      notes.set(text, { text, urgent, topic, nodes: [...(notes.get(text)?.nodes ?? []), id] });
    }
    const health = status.members.find((member) => member.id === id)?.status;
    if (error && (health === "alive" || health === "suspected")) {
      notes.set(id, { text: `no report from ${id}: ${error}`, urgent: false, nodes: [status.node] });
    }
  }
  return [...notes.values()];
}

function drawNote({ text, urgent, nodes }: ClusterNote): HTMLElement {
  const parts = text.split(/'(dynamo [^']+)'/).map((part, i) => (i % 2 === 1 ? el("code", {}, part) : part));
  const source = nodes.length > maxNamedNodes ? plural(nodes.length, "node") : nodes.join(", ");
  return el(
    "p",
    { class: `note ${urgent ? "bad" : "warn"}` },
    el("span", { class: "source", title: nodes.join(", ") }, `${source}: `),
    el("span", {}, parts),
  );
}
