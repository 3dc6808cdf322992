// Reads a key.

import { getJSON } from "./api.ts";
import { type Bytes, bytesOf, equal, fromBase64, percentEncode } from "./format.ts";
import type { KeyContent } from "./schemas.ts";

export interface Sibling {
  data: Bytes;
  /** Undefined for a guarded key. */
  timestamp: string | undefined;
  expires: string | undefined;
}

/** A member of a set, or a field, a member of a sorted set, an index of a list or an ID of a stream, each with its value. */
export interface Entry {
  name: Bytes;
  value: Bytes;
}

/** A key, or a row of the collection with this name. */
export interface Name {
  key: Bytes;
  row?: Bytes | undefined;
}

/** A name in a database. Keys with the same name in different databases are unrelated. */
export interface Place extends Name {
  /** 0 for an ordinary key or a row. */
  database: number;
}

/** What a read has found. A value or a counter has siblings, and the other types have entries. */
export interface Content extends Pick<KeyContent, "type" | "groups" | "context" | "version" | "expires"> {
  place: Place;
  siblings: Sibling[];
  entries: Entry[];
}

export function pathOf(route: string, { key, row, database }: Name & Partial<Place>, query = ""): string {
  const name = percentEncode(key);
  if (name === "." || name === "..") throw new Error(`browsers cannot send the key ${name}; use dynamo get`);
  const all = [row && `row=${percentEncode(row)}`, database && `db=${database}`, query].filter(Boolean).join("&");
  return `v1/${route}/${name}${all && `?${all}`}`;
}

export async function read(place: Place): Promise<Content> {
  const { values = [], entries = [], ...rest } = await getJSON<KeyContent>(pathOf("content", place));
  return {
    ...rest,
    place,
    siblings: values.map(({ value, value_base64, timestamp, expires }) => ({
      data: bytesOf(value, value_base64),
      timestamp,
      expires,
    })),
    entries: entries.map(({ name_base64 = "", value_base64 = "" }) => ({
      name: fromBase64(name_base64),
      value: fromBase64(value_base64),
    })),
  };
}

/** Returns the content of a key that does not exist. */
export function missing(place: Place): Content {
  return { place, type: "none", siblings: [], entries: [] };
}

export function exists(content: Content): boolean {
  return content.type !== "none";
}

export function entryOf({ entries }: Content, name: Bytes): Entry | undefined {
  return entries.find((entry) => equal(entry.name, name));
}

/** Reports whether a key is a list or a stream. Their entries have no names that a user has chosen, and the console does not edit them. */
export function isQueue({ type }: Content): boolean {
  return type === "list" || type === "stream";
}

/** Returns the words for the type of a key, for its entries, and for their values. value is empty if they have none. */
export function wordsFor({ type, place }: Content): { type: string; entry: string; entries?: string; value: string } {
  if (type === "map") return { type: place.database ? "hash" : "map", entry: "field", value: "value" };
  if (type === "list") return { type, entry: "element", value: "value" };
  if (type === "stream") return { type, entry: "entry", entries: "entries", value: "fields" };
  return { type, entry: "member", value: type === "sorted set" ? "score" : "" };
}
