// The addresses of the views. They are fragments, so they work below any prefix of a proxy, and no key reaches its log.

import { type Bytes, encode, nameOf, percentEncode } from "./format.ts";

/** What a list has: one of the values in scopes. */
export type Scope = string;

export type Route =
  | { view: "cluster" }
  | { view: "node"; id: string }
  | { view: "key"; key: Bytes; row?: Bytes | undefined }
  | { view: "list"; prefix: Bytes; scope: Scope }
  | { view: "top"; prefix: Bytes }
  | { view: "unknown" };

/** The number that nodes report for the guarded database 0, because 0 stands for ordinary keys there. */
export const guardedZero = 16;

/** The databases of guarded keys, with the numbers that nodes report. */
export const databases = [guardedZero, ...Array.from({ length: 15 }, (_, i) => i + 1)];

/** Returns the number under which users know a database of guarded keys. */
export const shownNumber = (database: number) => database % guardedZero;

export const scopes: [Scope, string][] = [
  ["all", "all keys and collections"],
  ["ordinary", "ordinary keys"],
  ["collections", "collections"],
  ["rows", "rows of this collection"],
  ["guarded", "guarded keys"],
  ...databases.map(shownNumber).map((n): [Scope, string] => [String(n), `guarded keys, database ${n}`]),
];

export function addressOf(route: Route): string {
  const readable = (bytes: Bytes) => percentEncode(bytes).replace(/%2F|%3A/g, decodeURIComponent);
  switch (route.view) {
    case "node":
      return `#node=${readable(encode(route.id))}`;
    case "key":
      return `#key=${readable(route.key)}${route.row ? `&row=${readable(route.row)}` : ""}`;
    case "list":
      return `#list=${readable(route.prefix)}${route.scope === "all" ? "" : `&in=${route.scope}`}`;
    case "top":
      return route.prefix.length > 0 ? `#top&sizes=${readable(route.prefix)}` : "#top";
    default:
      return "#";
  }
}

/** Returns the route of a fragment, with its "#". */
export function routeOf(fragment: string): Route {
  if (fragment.length <= 1) return { view: "cluster" };
  const top = /^#top(?:&sizes=(.*))?$/.exec(fragment);
  if (top) return { view: "top", prefix: percentDecode(top[1] ?? "") };
  const [, name, value = ""] = /^#(\w+)=(.*)$/.exec(fragment) ?? [];
  if (name === "node" && value) return { view: "node", id: nameOf(percentDecode(value)) };
  const [key, row] = value.split("&row=");
  if (name === "key" && key) return { view: "key", key: percentDecode(key), row: row ? percentDecode(row) : undefined };
  const [prefix = "", scope = "all"] = value.split("&in=");
  if (name === "list" && scopes.some(([known]) => known === scope)) return { view: "list", prefix: percentDecode(prefix), scope };
  return { view: "unknown" };
}

/** Unlike decodeURIComponent, it accepts bytes that are not UTF-8, and a % that somebody has typed as it is. */
function percentDecode(text: string): Bytes {
  const parts = text.split(/%([0-9a-f]{2})/i);
  return Uint8Array.from(parts.flatMap((part, i) => (i % 2 === 1 ? Number.parseInt(part, 16) : [...encode(part)])));
}
