// Changes keys. An edit changes only what the user has changed, and replaces only what the page has shown.
//
// A page may be open for minutes, so each edit reads its key again. It is refused if the part that it would replace differs from
// the page. Otherwise it writes with the context or version, and the expiry, of that new read.

import { plural } from "../shared/dom.ts";
import { messageOf, request } from "./api.ts";
import { type Content, type Entry, exists, type Place, pathOf, read, type Sibling, wordsFor } from "./content.ts";
import { type Bytes, equal, moment, nameOf, toBase64 } from "./format.ts";
import type { EntryChange } from "./schemas.ts";

export interface Outcome {
  level: "good" | "warn" | "bad";
  text: string;
}

/** Says what an edit has achieved, by what a read has found after it. after is undefined if there was no such read. */
export type Verdict = (after: Content | undefined) => Outcome;

/** The error of an edit that would have replaced something that the user has not seen. */
export class Outdated extends Error {
  constructor(what: string) {
    super(`${what} since the page showed it. Nothing was written.`);
  }
}

/** The user's word for a TTL that is to be removed. An empty TTL keeps the expiry. */
const never = "never";

const unchanged: Verdict = () => ({ level: "warn", text: "You have changed nothing, so nothing was written." });

/** Stores a value in place of the shown ones. */
export async function putValue(shown: Content, data: Bytes, ttl: string): Promise<Verdict> {
  if (hasOnly(shown, data)) return setExpiry(shown, ttl);
  // The condition of this write is enough, and the user may lack the right to read.
  const createsGuarded = shown.place.database !== 0 && !exists(shown);
  const fresh = createsGuarded ? shown : await readAgain(shown, isSame);
  const done = shown.siblings.length > 1 ? "The siblings were merged." : "The value was stored.";
  return judgePut(await put(fresh, data, lifetimeOf(ttl, fresh.expires)), data, done);
}

/** Replaces all siblings by one of them, which keeps its own expiry. */
export async function keepOnly(shown: Content, { data }: Sibling): Promise<Verdict> {
  const fresh = await readAgain(shown, isSame);
  const expires = fresh.siblings.find((sibling) => equal(sibling.data, data))?.expires;
  return judgePut(await put(fresh, data, lifetimeOf("", expires)), data, "The other siblings were replaced.");
}

/** Replaces or, without data, deletes an ordinary key that the user may not read. */
export async function overwrite(place: Place, data: Bytes | undefined, ttl = ""): Promise<Verdict> {
  const query = lifetimeOf(ttl, undefined);
  query.set("overwrite", "true");
  const response = await request(pathOf(routeOf(place), place, `${query}`), { method: data ? "PUT" : "DELETE", body: data });
  return judge(response, () => undefined);
}

export async function setExpiry(shown: Content, ttl: string): Promise<Verdict> {
  if (ttl === "") return unchanged;
  // Another value may be another client's lock. Counters and collections are meant to change.
  const fresh = await readAgain(shown, shown.type === "value" ? isSame : () => true);
  const query = lifetimeOf(ttl, undefined);
  const guardedValue = fresh.place.database !== 0 ? fresh.siblings[0] : undefined;
  const response = guardedValue
    ? await put(fresh, guardedValue.data, query) // unlike the route for TTLs, a put has a condition
    : await request(pathOf("ttl", fresh.place, `${query}`), { method: query.size > 0 ? "PUT" : "DELETE" });
  return judge(response, (after) => {
    if (!exists(after) || (after.expires !== undefined) !== query.size > 0) return undefined;
    return after.expires ? `The key expires ${moment(after.expires)}.` : "The key never expires.";
  });
}

export async function remove(shown: Content): Promise<Verdict> {
  const fresh = await readAgain(shown, isSame);
  const response = await request(pathOf(routeOf(fresh.place), fresh.place), { method: "DELETE", headers: conditionOf(fresh) });
  return judge(response, (after) => (exists(after) ? undefined : "The key was deleted."));
}

/** Adds or changes an entry. before is what the page has shown of it, or undefined if the user adds it. */
export async function putEntry(shown: Content, before: Entry | undefined, entry: Entry): Promise<Verdict> {
  const words = wordsFor(shown);
  const subject = `The ${words.entry} ${nameOf(entry.name)}`;
  if (before && equal(before.value, entry.value)) return unchanged;
  if (!before && entryOf(shown, entry.name)) throw new Error(`${subject} exists already. Nothing was written.`);
  const fresh = await readAgain(shown, (_, fresh) => isSameEntry(before, entryOf(fresh, entry.name)));
  const name = toBase64(entry.name);
  const value = toBase64(entry.value);
  const ordinary = fresh.type === "set" ? { add_base64: [name] } : { put_base64: { [name]: value } };
  const response = await update(fresh, ordinary, { name_base64: name, value_base64: value });
  return judge(response, (after) => {
    const stored = entryOf(after, entry.name);
    if (stored && after.type === "sorted set") return `${subject} has the score ${nameOf(stored.value)}.`;
    return isSameEntry(stored, entry) ? `${subject} was stored.` : undefined;
  });
}

export async function removeEntry(shown: Content, entry: Entry): Promise<Verdict> {
  const fresh = await readAgain(shown, (_, fresh) => isSameEntry(entry, entryOf(fresh, entry.name)));
  const name = toBase64(entry.name);
  const response = await update(fresh, { remove_base64: [name] }, { name_base64: name, remove: true });
  const done = `The ${wordsFor(shown).entry} ${nameOf(entry.name)} was removed`;
  return judge(response, (after) => {
    if (entryOf(after, entry.name)) return undefined;
    return exists(after) ? `${done}.` : `${done}. It was the last one, so the key no longer exists.`;
  });
}

/** Reads a key again. It throws unless the key has the shown type, and agrees with the page. */
async function readAgain(shown: Content, agrees: (shown: Content, fresh: Content) => boolean): Promise<Content> {
  const fresh = await read(shown.place).catch((error) => {
    throw new Error(`The key could not be read before the write: ${messageOf(error)}. Nothing was written.`);
  });
  if (exists(shown) && !exists(fresh)) throw new Outdated("The key has expired or was deleted");
  if (fresh.type !== shown.type || !agrees(shown, fresh)) throw new Outdated("Another client has changed the key");
  return fresh;
}

/** Reports whether two reads have found the same values and entries. */
function isSame(a: Content, b: Content): boolean {
  return (
    a.siblings.length === b.siblings.length &&
    a.entries.length === b.entries.length &&
    a.siblings.every(({ data }) => b.siblings.some((other) => equal(data, other.data))) &&
    a.entries.every((entry, i) => isSameEntry(entry, b.entries[i]))
  );
}

function isSameEntry(a: Entry | undefined, b: Entry | undefined): boolean {
  return a && b ? equal(a.name, b.name) && equal(a.value, b.value) : a === b;
}

function entryOf({ entries }: Content, name: Bytes): Entry | undefined {
  return entries.find((entry) => equal(entry.name, name));
}

function hasOnly({ siblings }: Content, data: Bytes): boolean {
  return siblings.length === 1 && siblings.every((sibling) => equal(sibling.data, data));
}

/** Returns the parameters for the user's TTL. If that is empty, they keep an expiry. */
function lifetimeOf(ttl: string, expires: string | undefined): URLSearchParams {
  if (ttl === "") return new URLSearchParams(expires ? { expires } : {});
  return new URLSearchParams(ttl.toLowerCase() === never ? {} : { ttl });
}

function routeOf({ database, row }: Place): string {
  return database ? "guarded" : row ? "rows" : "kv";
}

/** Returns the headers with which a write replaces only what a read has found. */
function conditionOf({ place, context = "", version = "0" }: Content): HeadersInit {
  return place.database ? { "If-Match": `"${version}"` } : { "Dynamo-Context": context };
}

function put(fresh: Content, body: Bytes, query: URLSearchParams): Promise<Response> {
  return request(pathOf(routeOf(fresh.place), fresh.place, `${query}`), { method: "PUT", headers: conditionOf(fresh), body });
}

/** Changes an entry, with the body that fits the kind of the key. Neither request changes the expiry. */
function update(fresh: Content, ordinary: object, guarded: EntryChange): Promise<Response> {
  const { place, type } = fresh;
  if (place.database === 0) return request(pathOf(`${type}s`, place), { method: "POST", body: JSON.stringify(ordinary) });
  return request(pathOf("content", place), { method: "POST", headers: conditionOf(fresh), body: JSON.stringify(guarded) });
}

function judgePut(response: Response, data: Bytes, done: string): Verdict {
  const verdict = judge(response, (after) => (hasOnly(after, data) ? done : undefined));
  return (after) => {
    const isSibling = after && after.siblings.length > 1 && after.siblings.some((sibling) => equal(sibling.data, data));
    if (!isSibling) return verdict(after);
    const siblings = plural(after.siblings.length, "sibling");
    return { level: "warn", text: `Another client has written at the same time, so your value is one of ${siblings}.` };
  };
}

/** Returns the verdict on an acknowledged write. success describes a key that shows the write, and otherwise returns undefined. */
function judge({ headers }: Response, success: (after: Content) => string | undefined): Verdict {
  const acknowledged = Number(headers.get("Dynamo-Acknowledged"));
  const required = Number(headers.get("Dynamo-Required"));
  const risk = acknowledged < required ? ` Only ${acknowledged} of the required ${required} nodes have stored the write.` : "";
  return (after) => {
    const done = after && success(after);
    if (done) return { level: risk ? "warn" : "good", text: done + risk };
    if (!after) return { level: "warn", text: `The node has acknowledged the write. The page cannot read the result.${risk}` };
    const why = exists(after) ? "another client has changed the key too" : "the key has expired or was deleted since";
    return { level: "warn", text: `The node has acknowledged the write, but ${why}.${risk}` };
  };
}
