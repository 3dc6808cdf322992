// Draws values, members and fields, which may be large or binary.

import { type Child, el, fill } from "../shared/dom.ts";
import type { Entry } from "./content.ts";
import { type Bytes, decode, maxShownBytes, moment, visible } from "./format.ts";

/** A set or a map shows so many entries at first, and as many more with each click. */
const entriesAtOnce = 200;
const maxEntryBytes = 1024;

export function expiryOf(expires: string | undefined): string {
  return expires ? `expires ${moment(expires)}` : "never expires";
}

/** Returns a button that saves bytes as a file, unless they are shown whole and as text. */
export function drawDownload(data: Bytes, shownBytes = maxShownBytes): Child {
  const save = () => {
    const href = URL.createObjectURL(new Blob([data], { type: "application/octet-stream" }));
    el("a", { href, download: "value.bin" }).click();
    URL.revokeObjectURL(href);
  };
  const isShown = data.length <= shownBytes && decode(data) !== undefined;
  return !isShown && el("button", { type: "button", class: "download", onclick: save }, "Download");
}

/** Draws members or fields, each with its buttons. */
export function drawEntries(entries: Entry[], haveValues: boolean, buttonsOf: (entry: Entry) => Child): Child {
  const rows = el("tbody");
  const drawEntry = (entry: Entry) =>
    el(
      "tr",
      {},
      el("th", { scope: "row" }, visible(entry.name)),
      haveValues && el("td", {}, visible(entry.value, maxEntryBytes), drawDownload(entry.value, maxEntryBytes)),
      el("td", { class: "buttons" }, buttonsOf(entry)),
    );
  const showMore = () => {
    const from = rows.childElementCount;
    rows.append(...entries.slice(from, from + entriesAtOnce).map(drawEntry));
    const left = entries.length - rows.childElementCount;
    fill(more, `Show more (${left.toLocaleString("en")} left)`);
    more.hidden = left === 0;
  };
  const more = el("button", { class: "more-entries", type: "button", onclick: showMore });
  showMore();
  return [el("div", { class: "entries", tabindex: 0, role: "group", "aria-label": "Content" }, el("table", {}, rows)), more];
}
