// Shows the keys with a prefix, page by page. A list reads the whole cluster, so only a click starts it.

import { byId, type Child, el, fill, plural } from "../shared/dom.ts";
import { update } from "../shared/render.ts";
import { messageOf } from "./api.ts";
import { type Bytes, clock, nameOf } from "./format.ts";
import { collections, type Listed, Listing } from "./listing.ts";
import type { Found } from "./lookup.ts";
import { addressOf, type Scope, scopes, shownNumber } from "./route.ts";

const pageKeys = 100;

export class ListView {
  private readonly choice = byId("scope", HTMLSelectElement);
  /** The latest list. It stays while the user looks at a key, so that the way back costs nothing. */
  private listing = new Listing(new Uint8Array(), "all");
  private started = false;
  /** From 0. */
  private page = 0;
  /** Stops the reading; undefined if there is none. */
  private running: AbortController | undefined;
  private problem = "";

  /** ask is called when the user wants another list. */
  constructor(ask: (prefix: Bytes, scope: Scope) => void) {
    this.choice.append(...scopes.map(([value, name]) => el("option", { value }, name)));
    this.choice.addEventListener("change", () => ask(this.listing.prefix, this.choice.value));
    byId("list-run", HTMLElement).addEventListener("click", () => (this.running ? this.stop() : void this.read()));
    byId("list-again", HTMLElement).addEventListener("click", () => ask(this.listing.prefix, this.listing.scope));
    byId("list-count", HTMLElement).addEventListener("click", () => void this.read(true));
    byId("previous", HTMLElement).addEventListener("click", () => this.turnTo(this.page - 1));
    byId("next", HTMLElement).addEventListener("click", () => this.turnTo(this.page + 1));
  }

  /** Shows a list. It reads it anew if the user has asked for that, and otherwise reads only rows. */
  show(prefix: Bytes, scope: Scope, asked: boolean): void {
    if (asked || scope !== this.listing.scope || prefix.join() !== this.listing.prefix.join()) this.reset(prefix, scope);
    this.choice.value = scope;
    const kind = scope === "collections" ? "Collections" : "Keys";
    const title = scope === "rows" ? "Rows of " : `${kind} that begin with `;
    fill(byId("list-title", HTMLElement), prefix.length > 0 ? [title, el("code", {}, nameOf(prefix))] : kind);
    const cheap = scope === "rows" && prefix.length > 0; // some pages of one collection
    if (cheap) {
      this.stop();
      this.listing = new Listing(prefix, scope); // the page stays
    }
    if (asked || cheap) void this.read();
    else this.draw();
  }

  /** Applies a newer read of a name to the list, so that the way back shows what the user has seen or changed. */
  correct(found: Found): void {
    this.listing.correct(found);
    this.draw();
  }

  /** Forgets all keys, and prepares another list. */
  reset(prefix: Bytes = new Uint8Array(), scope: Scope = "all"): void {
    this.running?.abort();
    this.running = undefined;
    this.listing = new Listing(prefix, scope);
    this.started = false;
    this.page = 0;
    this.problem = "";
    this.draw();
  }

  stop(): void {
    this.running?.abort();
    this.running = undefined;
    this.draw();
  }

  private turnTo(page: number): void {
    this.stop();
    this.page = page;
    if (this.lacksKeys()) void this.read();
    else this.draw();
  }

  /** Reports whether the page can get more keys, or it is not known yet whether another one follows. */
  private lacksKeys(): boolean {
    return this.listing.place !== undefined && !this.hasNextPage();
  }

  private hasNextPage(): boolean {
    return this.listing.keys.length > (this.page + 1) * pageKeys;
  }

  /** Reads until the page is full, the list ends, or the user stops it. Then it counts rows, if it is asked to. */
  private async read(countRows = false): Promise<void> {
    this.running = new AbortController();
    const { signal } = this.running;
    this.started = true;
    this.problem = "";
    try {
      while (!signal.aborted && this.lacksKeys()) {
        this.draw();
        await this.listing.readMore(pageKeys + 1, signal);
      }
      while (countRows && !signal.aborted && this.listing.uncounted) {
        this.draw();
        await this.listing.countMore(signal);
      }
    } catch (error) {
      if (!signal.aborted) this.problem = `This list is incomplete: ${messageOf(error)}`;
    }
    if (!signal.aborted) this.stop();
  }

  private draw(): void {
    const { keys, place, began } = this.listing;
    if (!place) this.page = Math.max(0, Math.min(this.page, Math.ceil(keys.length / pageKeys) - 1)); // the last page may be gone
    const first = this.page * pageKeys;
    const shown = keys.slice(first, first + pageKeys);
    const run = byId("list-run", HTMLElement);
    run.hidden = !this.lacksKeys() && !this.running;
    byId("list-count", HTMLElement).hidden = this.running !== undefined || !this.listing.uncounted;
    run.classList.toggle("primary", !this.running);
    fill(run, this.running ? "Stop" : this.started ? "Continue" : "List them");
    fill(byId("list-state", HTMLElement), this.describe());
    byId("list-progress", HTMLElement).hidden = !this.running;
    byId("list-progress", HTMLProgressElement).value = place?.share ?? 1;
    byId("list-age", HTMLElement).hidden = this.running !== undefined || !began;
    fill(byId("list-time", HTMLElement), began && `as of ${clock(began)}`);
    const failure = this.problem || this.listing.incomplete;
    const problem = failure || this.listing.forbidden;
    fill(byId("list-problem", HTMLElement), problem);
    byId("list-problem", HTMLElement).className = failure ? "note bad" : "note warn";
    byId("list-problem", HTMLElement).hidden = !problem;
    update(byId("keys", HTMLElement), shown, () => drawKeys(shown));
    byId("pages", HTMLElement).hidden = keys.length <= pageKeys;
    byId("order", HTMLElement).hidden = keys.length <= pageKeys || this.listing.scope === "rows";
    byId("previous", HTMLButtonElement).disabled = this.page === 0;
    byId("next", HTMLButtonElement).disabled = !this.hasNextPage();
    fill(byId("range", HTMLElement), `${(first + 1).toLocaleString("en")} to ${(first + shown.length).toLocaleString("en")}`);
  }

  private describe(): string {
    const { keys, place } = this.listing;
    if (!place && (this.listing.incomplete || this.listing.forbidden)) return `${this.describeFound()} found`;
    if (this.listing.scope === "rows") return this.started ? `${this.describeFound()} ${place ? "so far" : "in total"}` : "";
    const onlyCollections = this.listing.scope === "collections";
    if (!this.started && onlyCollections) return "Listing queries all partitions of the cluster.";
    if (!this.started) return "Listing reads all keys in the cluster, even those without the prefix.";
    const where = this.listing.isRestricted ? " in the databases that you may list" : "";
    if (!place && keys.length === 0) return `There is no such ${onlyCollections ? "collection" : "key"}${where}.`;
    if (!place) return this.describeFound() + (where || " in total");
    const guarded = `the guarded keys in database ${shownNumber(place.database)}`;
    const source = { 0: "the ordinary keys", [collections]: "the collections" }[place.database] ?? guarded;
    return `${this.describeFound()} so far, in ${Math.floor(100 * place.share)} % of ${source}`;
  }

  /** Returns a text such as "61 keys and 3 collections with 156 rows". */
  private describeFound(): string {
    const { keys, scope, uncounted } = this.listing;
    const found = keys.filter(({ database }) => database === collections);
    const rows = found.reduce((sum, { rows = 0 }) => sum + rows, 0);
    const counted = found.length > 0 && !uncounted;
    const ofCollections = plural(found.length, "collection") + (counted ? ` with ${plural(rows, "row")}` : "");
    if (scope === "rows") return plural(keys.length, "row");
    if (scope === "collections") return ofCollections;
    return plural(keys.length - found.length, "key") + (found.length > 0 ? ` and ${ofCollections}` : "");
  }
}

/** Draws links to keys. Nodes list them in the order of their hashes, so only a page can be sorted. Rows are in order. */
function drawKeys(keys: Listed[]): Child {
  const { compare } = new Intl.Collator("en", { numeric: true });
  return keys
    .map((listed) => ({ ...listed, name: nameOf(listed.row ?? listed.key) }))
    .sort((a, b) => (a.row ? 0 : compare(a.name, b.name) || a.database - b.database))
    .map(({ key, row, name, database, rows }) =>
      el(
        "li",
        {},
        el("a", { href: addressOf({ view: "key", key, row }), title: name }, name),
        database === collections && el("span", { class: "pill" }, rows === undefined ? "collection" : plural(rows, "row")),
        database > 0 && el("span", { class: "pill" }, `guarded, db ${shownNumber(database)}`),
      ),
    );
}
