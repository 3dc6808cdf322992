import { check, type None, READ } from "./arguments.js";
import type { Batcher } from "./batcher.js";
import { type Data, snapshot } from "./bytes.js";
import { InvalidRequestError } from "./errors.js";
import { Row, type RowJson } from "./results.js";
import { Store } from "./store.js";
import { type WatchEvent, type WatchOptions, watch } from "./watch.js";
import { type Options, pathOf, requestOf } from "./wire.js";

/** Selects rows; by default all. */
export interface SelectOptions extends Options {
  prefix?: Data;
  /** The lowest key. */
  from?: Data;
  /** All keys are below this one. */
  to?: Data;
}

export interface RangeOptions extends SelectOptions {
  reverse?: boolean;
  limit?: number;
  /** The range begins behind the page that had this cursor. */
  cursor?: string | undefined;
}

/** A part of a range. `cursor` continues behind its rows, and is undefined at the end of the range. */
export interface Page {
  rows: Row[];
  cursor: string | undefined;
}

const SELECTORS = ["prefix", "from", "to"] as const;
type Selector = (typeof SELECTORS)[number];

const SELECT = [...SELECTORS, ...READ];
const PAGE = ["reverse", "cursor", ...SELECT];

const PAGE_MS = 1000; // that a node may need for a page of rows
const SWEEP_MS = 10_000; // for a part of a count or delete

/** Rows in the order of their keys. */
export class Collection extends Store {
  constructor(
    batcher: Batcher,
    contexts: Map<string, string> | undefined,
    private readonly name: Data,
  ) {
    super(batcher, contexts, name);
  }

  range(options: RangeOptions = {}, ...extra: None): AsyncGenerator<Row, void> {
    check("range", extra, options, ["limit", ...PAGE]);
    return this.#rows({ ...options, ...selectionOf(options) });
  }

  /** Returns up to `limit` rows of a range, and the cursor for the next page. */
  async page(limit: number, options: Omit<RangeOptions, "limit"> = {}, ...extra: None): Promise<Page> {
    check("page", extra, options, PAGE);
    if (!(limit >= 1)) throw new RangeError(`the limit of a page is ${limit}; it must be at least 1`);
    const page: Page = { rows: [], cursor: undefined };
    for await (const { rows, cursor } of this.#pages({ ...options, limit })) {
      page.rows.push(...rows);
      page.cursor = cursor;
    }
    return page;
  }

  /** Counts the selected rows, by default all. */
  async count(options: SelectOptions = {}, ...extra: None): Promise<number> {
    check("count", extra, options, SELECT);
    return this.#sweep("GET", options);
  }

  /** Deletes the selected rows. After a failover, the count can be too low. */
  async deleteRange(options: SelectOptions = {}, ...extra: None): Promise<number> {
    check("deleteRange", extra, options, SELECT);
    const selectors = Object.values(selectionOf(options));
    // A variable may be empty by mistake.
    if (selectors.length === 0 || selectors.some((selector) => selector.length === 0)) {
      const message = "pass prefix, from or to, and none that is empty; deleteAll deletes all rows";
      throw new InvalidRequestError(message, "invalid_request");
    }
    return this.#sweep("DELETE", options);
  }

  /** Deletes all rows, like `deleteRange`. */
  async deleteAll(options: Options = {}, ...extra: None): Promise<number> {
    check("deleteAll", extra, options, READ);
    return this.#sweep("DELETE", options);
  }

  /** Yields all rows and then their changes. After a failure, it resumes at another node. */
  watch(options: WatchOptions = {}, ...extra: None): AsyncGenerator<WatchEvent, void> {
    check("watch", extra, options, ["prefix", "cursor", "quorum", "r", "signal"]);
    return watch(this.cluster, pathOf("watch", this.name), { ...options, ...selectionOf(options) }, this.cluster.closing);
  }

  async *#rows(options: RangeOptions): AsyncGenerator<Row, void> {
    for await (const page of this.#pages(options)) yield* page.rows;
  }

  async *#pages(options: RangeOptions): AsyncGenerator<Page, void> {
    const { reverse, cursor, limit } = options;
    const request = requestOf("GET", pathOf("rows", this.name), options, { ...selectionOf(options), reverse, cursor });
    request.extraMs = PAGE_MS;
    for await (const page of this.cluster.pages<{ rows?: RowJson[] }>(request, limit)) {
      yield { rows: (page.rows ?? []).map((row) => new Row(row)), cursor: page.cursor };
    }
  }

  async #sweep(method: "GET" | "DELETE", options: SelectOptions): Promise<number> {
    const request = requestOf(method, pathOf("collections", this.name), options, selectionOf(options));
    request.extraMs = SWEEP_MS;
    let count = 0;
    for await (const part of this.cluster.pages<{ count: number }>(request)) {
      count += part.count;
      request.mayBeStored ||= method === "DELETE" && count > 0;
    }
    return count;
  }
}

/** Returns copies of the selectors that are given, because each page sends them again. */
function selectionOf(options: { [name in Selector]?: Data | undefined }): Pick<SelectOptions, Selector> {
  const selection: Pick<SelectOptions, Selector> = {};
  for (const name of SELECTORS) {
    const value = options[name];
    if (value !== undefined) selection[name] = snapshot(value);
  }
  return selection;
}
