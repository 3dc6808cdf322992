// Reads the names with a prefix: ordinary keys, the guarded keys of each database, and then collections.
// Or it reads the rows of a collection.

import { getJSON, isRefusal, messageOf, withTimeout } from "./api.ts";
import { maxNameBytes, mayHaveRows, sweep } from "./collection.ts";
import { exists, type Place, pathOf } from "./content.ts";
import { type Bytes, bytesOf, equal, fromBase64, percentEncode } from "./format.ts";
import { hasGuardedKeys, lacksDatabase } from "./guarded.ts";
import type { Found } from "./lookup.ts";
import { databases, guardedZero, type Scope } from "./route.ts";
import type { CollectionPage, KeyPage, Rights, RowPage } from "./schemas.ts";

/** Stands for the collections, in place of a database. */
export const collections = -1;

export interface Listed extends Place {
  /** Of a collection, once they are counted. */
  rows?: number;
}

/** GET /v1/keys, GET /v1/guarded, GET /v1/collections and GET /v1/rows/{collection} */
type Page = Partial<KeyPage & CollectionPage & RowPage>;

/** A node answers within 30 s. It needs that long only for a user whose prefix is rare in a large partition. */
const pageTimeoutMs = 35_000;

export class Listing {
  /** In the order in which they were found. */
  keys: Listed[] = [];
  /** When the first page was asked for; undefined before. */
  began: Date | undefined;
  /** Why guarded keys are missing; empty if none are. */
  incomplete = "";
  /** Why the node has refused a part of the list; empty if it has not. */
  forbidden = "";
  /** Whether the list leaves out databases in which the user may not read the prefix; undefined until the rights are read. */
  isRestricted: boolean | undefined;
  /** The results of idOf for the keys. A page may repeat a key that moves between nodes, or that correct has added. */
  private readonly ids = new Set<string>();
  /** The databases that the list covers. */
  private readonly sources: number[];
  /** The databases that are not read to their end; the cursor belongs to the first one. */
  private left: number[];
  private cursor = "";

  constructor(
    readonly prefix: Bytes,
    readonly scope: Scope,
  ) {
    const named = prefix.length > maxNameBytes ? [] : [collections];
    const sources = { all: [0, ...databases, ...named], ordinary: [0], rows: [0], guarded: [...databases], collections: named };
    this.sources = new Map(Object.entries(sources)).get(scope) ?? [Number(scope) || guardedZero];
    this.left = [...this.sources];
  }

  /** The database that is being read, and the share of it that is done; undefined at the end. */
  get place(): { database: number; share: number } | undefined {
    const [database] = this.left;
    return database === undefined ? undefined : { database, share: this.scope === "rows" ? 0 : shareBefore(this.cursor) };
  }

  /** Reads up to so many further keys. It may find none although there are more. After an error it can be called again. */
  async readMore(limit: number, stop: AbortSignal): Promise<void> {
    this.began ??= new Date();
    if (this.isRestricted === undefined) await this.skipUnreadable(stop);
    const [database = 0] = this.left;
    if (database > 0 && !(await hasGuardedKeys(stop))) return this.skipGuarded();
    try {
      await this.readPage(database, limit, stop);
    } catch (error) {
      if (lacksDatabase(error, database) && this.left.length > 1) {
        this.left.shift();
        return;
      }
      if (isRefusal(error, "forbidden")) {
        // The user may read none of the databases, or has just lost a right.
        this.forbidden ||= `This list lacks what you may not read: ${error.message}`;
        this.left.shift();
        this.cursor = "";
        return;
      }
      // During a network partition, collections can be listed although guarded keys cannot.
      const unavailable = database > 0 && (isRefusal(error, "no_majority") || isRefusal(error, "timeout"));
      if (!unavailable || this.scope !== "all") throw error;
      this.incomplete = `This list lacks guarded keys: ${messageOf(error)}`;
      this.skipGuarded();
    }
  }

  /** Leaves out the databases that the user may not read. A warning about them would come with each list of such a user. */
  private async skipUnreadable(stop: AbortSignal): Promise<void> {
    const rights = await getJSON<Rights>(`v1/rights?prefix=${percentEncode(this.prefix)}`, withTimeout(stop));
    stop.throwIfAborted();
    const readable = this.left.filter((source) => rights.read_in.includes(source === collections ? 0 : source));
    this.isRestricted = readable.length < this.left.length;
    // If nothing is readable, one request remains, because the node's refusal says which rights the user has.
    this.left = readable.length > 0 ? readable : this.left.slice(0, 1);
  }

  private skipGuarded(): void {
    this.left = this.left.filter((source) => source === collections);
    this.cursor = "";
  }

  private async readPage(database: number, limit: number, stop: AbortSignal): Promise<void> {
    const query = `limit=${limit}${this.cursor && `&cursor=${this.cursor}`}`;
    const route = { 0: "v1/keys?", [collections]: "v1/collections?" }[database] ?? `v1/guarded?db=${database}&`;
    const keys = `${route}prefix=${percentEncode(this.prefix)}&${query}`;
    const path = this.scope === "rows" ? pathOf("rows", { key: this.prefix }, query) : keys;
    const page = await getJSON<Page>(path, AbortSignal.any([stop, AbortSignal.timeout(pageTimeoutMs)]));
    stop.throwIfAborted();
    for (const { key, key_base64 } of page.keys ?? []) {
      this.add({ key: bytesOf(key, key_base64), database });
    }
    for (const { name, name_base64 } of page.collections ?? []) {
      this.add({ key: bytesOf(name, name_base64), database });
    }
    for (const { row, row_base64 } of page.rows ?? []) {
      this.add({ key: this.prefix, row: bytesOf(row, row_base64), database });
    }
    this.cursor = page.cursor ?? "";
    if (!this.cursor) this.left.shift();
  }

  private add(listed: Listed): void {
    if (!this.ids.has(idOf(listed))) this.keys.push(listed);
    this.ids.add(idOf(listed));
  }

  /** Adds and removes the keys and the collection with one name, by a newer read of that name. */
  correct({ name: { key }, contents, rows }: Found): void {
    if (!this.began || this.scope === "rows" || !equal(key.subarray(0, this.prefix.length), this.prefix)) return;
    for (const content of contents) {
      if (!content.place.row) this.setListed(content.place, exists(content));
    }
    if (!rows) return;
    this.setListed({ key, database: collections }, mayHaveRows(rows));
    const counted = this.keys.find((listed) => listed.rows !== undefined && equal(listed.key, key));
    if (counted) counted.rows = rows.done ? rows.count : undefined;
  }

  private setListed(place: Place, isListed: boolean): void {
    if (!this.sources.includes(place.database)) return;
    if (isListed) this.add({ ...place });
    else if (this.ids.delete(idOf(place))) this.keys = this.keys.filter((listed) => idOf(listed) !== idOf(place));
  }

  /** The first collection whose rows are not counted. */
  get uncounted(): Listed | undefined {
    return this.keys.find(({ database, rows }) => database === collections && rows === undefined);
  }

  /** Counts the rows of that collection. */
  async countMore(stop: AbortSignal): Promise<void> {
    const next = this.uncounted;
    if (next) next.rows = await sweep("GET", next.key, stop);
  }
}

function idOf({ database, key, row }: Place): string {
  return `${database} ${row ?? key}`;
}

/** Returns the share of the ring before a cursor. Its position follows the first byte; see internal/server/rules/cursor.go. */
function shareBefore(cursor: string): number {
  const [, high = 0, low = 0] = fromBase64(cursor.slice(0, 4).replaceAll("-", "+").replaceAll("_", "/"));
  return (high * 256 + low) / 65_536;
}
