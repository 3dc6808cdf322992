// Draws the members or fields of a key, which may be many.

import { type Child, el, fill } from "../shared/dom.ts";
import { type Content, type Entry, isQueue, wordsFor } from "./content.ts";
import { nameOf, visible } from "./format.ts";
import { drawDownload } from "./value.ts";

/** A set or a map shows so many entries at first, and as many more with each click. */
const entriesAtOnce = 200;
const maxEntryBytes = 1024;

/** Up to so many entries fit into the table without scrolling, so they need no search. */
const maxWithoutSearch = 10;

/** The table of one key. It keeps its search, its number of rows and its scroll position when the key is read again. */
export class EntryTable {
  private readonly search = el("input", { type: "search", name: "search", autocomplete: "off", autocapitalize: "off" });
  private readonly count = el("span", { class: "muted matches", role: "status" });
  private readonly rows = el("tbody");
  private readonly scroller = el(
    "div",
    { class: "entries", tabindex: 0, role: "group", "aria-label": "Content" },
    el("table", {}, this.rows),
  );
  private readonly more = el("button", { class: "more-entries", type: "button", onclick: () => this.showMore() });

  private entries: Entry[] = [];
  /** The names of the entries in lower case. It is computed for the first search. */
  private names: string[] | undefined;
  private searchesValues = false;
  private matches: Entry[] = [];
  /** The most rows that are shown. */
  private limit = entriesAtOnce;
  /** The browser forgets this position when the table leaves the page. */
  private scrollTop = 0;
  private drawRow: (entry: Entry) => HTMLElement = () => el("tr");

  constructor() {
    this.scroller.addEventListener("scroll", () => {
      this.scrollTop = this.scroller.scrollTop;
    });
    this.search.addEventListener("input", () => {
      this.limit = entriesAtOnce;
      this.drawRows();
      this.scroller.scrollTop = 0;
    });
  }

  /** Draws entries, each with its buttons. The caller must put the result on the page at once. */
  draw(content: Content, buttonsOf: (entry: Entry) => Child): Child {
    const { entries } = content;
    const words = wordsFor(content);
    queueMicrotask(() => this.scroller.scrollTo({ top: this.scrollTop }));
    this.entries = entries;
    this.names = undefined;
    this.searchesValues = isQueue(content);
    this.drawRow = (entry) =>
      el(
        "tr",
        {},
        el("th", { scope: "row" }, visible(entry.name)),
        words.value !== "" && el("td", {}, visible(entry.value, maxEntryBytes), drawDownload(entry.value, maxEntryBytes)),
        el("td", { class: "buttons" }, buttonsOf(entry)),
      );
    this.drawRows();
    this.search.placeholder = this.searchesValues ? `Search the ${words.type}` : `Search for a ${words.entry}`;
    this.search.ariaLabel = this.search.placeholder;
    const offersSearch = entries.length > maxWithoutSearch || this.search.value !== "";
    return [offersSearch && el("div", { class: "row" }, this.search, this.count), this.scroller, this.more];
  }

  private drawRows(): void {
    const wanted = this.search.value.toLowerCase();
    this.matches = wanted === "" ? this.entries : this.find(wanted);
    const [found, all] = [this.matches, this.entries].map(({ length }) => length.toLocaleString("en"));
    fill(this.count, wanted !== "" && `${found} of ${all} found`);
    fill(this.rows);
    this.appendRows();
  }

  /** Returns the entries whose names contain a text. In a list or stream, their values count too. */
  private find(wanted: string): Entry[] {
    const textOf = ({ name, value }: Entry) => (this.searchesValues ? `${nameOf(name)} ${nameOf(value)}` : nameOf(name));
    const names = this.names ?? this.entries.map((entry) => textOf(entry).toLowerCase());
    this.names = names;
    return this.entries.filter((_, i) => names[i]?.includes(wanted));
  }

  private showMore(): void {
    this.limit += entriesAtOnce;
    this.appendRows();
  }

  private appendRows(): void {
    for (const entry of this.matches.slice(this.rows.childElementCount, this.limit)) this.rows.append(this.drawRow(entry));
    const left = this.matches.length - this.rows.childElementCount;
    fill(this.more, `Show more (${left.toLocaleString("en")} left)`);
    this.more.hidden = left === 0;
  }
}
