// Shows what `dynamo keys --sizes` shows. A sample reads many keys, so the view does not refresh by itself.

import { byId, type Child, el, fill, plural } from "../shared/dom.ts";
import { getJSON, isRefusal, messageOf, withTimeout } from "./api.ts";
import { type Bytes, bytesOf, clock, encode, nameOf, percent, percentEncode, short, size } from "./format.ts";
import { addressOf, shownNumber } from "./route.ts";
import type { PrefixSize, Sizes, SizeUsage } from "./schemas.ts";
import { drawKey, drawKind, drawName, drawShare, drawTable } from "./tables.ts";

/** Without a kind, it stands for all other prefixes. */
type PrefixRow = SizeUsage & Partial<PrefixSize>;

const tableRows = 10;

export class SizesView {
  private readonly card = byId("sizes", HTMLElement);
  private readonly box = byId("sizes-prefix", HTMLInputElement);
  /** Of the latest sample, which stays while the user looks at a key; undefined if there is none. */
  private prefix: Bytes | undefined;
  private running: AbortController | undefined;

  /** ask is called when the user wants another sample. */
  constructor(private readonly ask: (prefix: Bytes) => void) {
    byId("sizes-form", HTMLElement).addEventListener("submit", (event) => {
      event.preventDefault();
      // The shown prefix may not be text.
      ask(this.prefix && this.box.value === nameOf(this.prefix) ? this.prefix : encode(this.box.value));
    });
  }

  /** Shows the sizes below a prefix. It takes a new sample if the user has asked for that, or if the prefix is another one. */
  show(prefix: Bytes, asked: boolean): void {
    if (asked || prefix.join() !== this.prefix?.join()) void this.read(prefix);
  }

  /** Forgets all names. */
  reset(): void {
    this.running?.abort();
    this.prefix = undefined;
    this.clear();
  }

  private clear(): void {
    for (const id of ["sizes-state", "sizes-notes", "prefixes", "largest"]) fill(byId(id, HTMLElement));
  }

  private async read(prefix: Bytes): Promise<void> {
    this.running?.abort();
    this.running = new AbortController();
    const { signal } = this.running;
    this.prefix = prefix;
    this.box.value = nameOf(prefix);
    fill(byId("sizes-all", HTMLElement), prefix.length > 0 && this.linkTo(new Uint8Array(), "‹ All keys"));
    fill(byId("sizes-state", HTMLElement), "Reading a sample…");
    this.card.ariaBusy = "true";
    try {
      this.draw(await getJSON<Sizes>(`v1/sizes?limit=${tableRows}&prefix=${percentEncode(prefix)}`, withTimeout(signal)));
    } catch (error) {
      if (signal.aborted) return;
      this.clear();
      const note = isRefusal(error, "forbidden")
        ? el("p", { class: "note warn" }, `Enter a prefix that you may read in all databases: ${error.message}`)
        : el("p", { class: "note bad" }, messageOf(error));
      fill(byId("sizes-notes", HTMLElement), note);
    }
    this.card.ariaBusy = "false";
  }

  private draw(sizes: Sizes): void {
    const none = sizes.exact ? "There is no such key." : "The sample has no such key.";
    const prefixes = drawTable<PrefixRow>(sizes.other.keys > 0 ? [...sizes.prefixes, sizes.other] : sizes.prefixes, none, [
      { title: "Prefix", style: "name", cell: (row) => this.drawPrefix(row) },
      { title: "Keys", style: "figure", optional: true, cell: drawKeyCount },
      { title: "No TTL", style: "figure", cell: (row) => percent(row.bytes_without_ttl, row.bytes) },
      { title: "Size", style: "figure", cell: (row) => size(row.bytes) },
      { title: "Share", style: "figure", optional: true, cell: (row) => drawShare(row.bytes, sizes.total.bytes) },
    ]);
    const largest = drawTable(sizes.largest, none, [
      { title: "Key", style: "name", cell: drawKey },
      { title: "Type", optional: true, cell: (key) => key.type },
      { title: "TTL", cell: (key) => (key.has_ttl ? "yes" : "no") },
      { title: "Size", style: "figure", cell: (key) => size(key.bytes) },
    ]);
    const warnings = sizes.warnings?.map((text) => el("p", { class: "note warn" }, text));
    fill(byId("sizes-state", HTMLElement), describe(sizes));
    fill(byId("sizes-notes", HTMLElement), warnings);
    fill(byId("prefixes", HTMLElement), prefixes);
    fill(byId("largest", HTMLElement), largest);
  }

  /** Draws a link that divides a prefix further. If the prefix has no further parts, the link leads to its keys. */
  private drawPrefix(row: PrefixRow): Child {
    if (!row.kind) return el("span", { class: "muted" }, "other prefixes");
    const prefix = bytesOf(row.prefix, row.prefix_base64);
    if (prefix.length === 0) return drawName(el("span", { class: "muted" }, "no prefix"), drawKind(row));
    if (prefix.length !== this.prefix?.length) return drawName(this.linkTo(prefix, nameOf(prefix)), drawKind(row));
    const scope = row.kind === "rows" ? "rows" : row.database ? String(shownNumber(row.database)) : "ordinary";
    return drawName(el("a", { href: addressOf({ view: "list", prefix, scope }) }, nameOf(prefix)), drawKind(row));
  }

  /** Returns a link to the sizes below a prefix. Unlike other links, it does not scroll to the top of the page. */
  private linkTo(prefix: Bytes, text: string): HTMLElement {
    const link = el("a", { href: addressOf({ view: "top", prefix }) }, text);
    link.addEventListener("click", (event) => {
      if (event.ctrlKey || event.metaKey || event.shiftKey) return; // for another tab
      event.preventDefault();
      this.card.focus({ preventScroll: true }); // the link will be gone
      this.ask(prefix);
    });
    return link;
  }
}

function drawKeyCount({ keys, keys_read }: SizeUsage): Child {
  if (keys === keys_read) return keys.toLocaleString("en");
  return el("span", { title: `estimated from ${plural(keys_read, "key")}` }, `≈ ${short(keys)}`);
}

function describe({ exact, total, deleted }: Sizes): string {
  const found = `${plural(total.keys, "key")} with ${size(total.bytes)} in each replica at ${clock(new Date())}`;
  const basis = exact
    ? `${found}; all keys were read.`
    : `About ${found}, estimated from ${percent(total.keys_read, total.keys)} of them.`;
  return deleted.keys > 0 ? `${basis} Deleted and expired keys still use ${size(deleted.bytes)}.` : basis;
}
