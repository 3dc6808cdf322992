// Changes keys. An edit changes only what the user has changed, and replaces only what the page has shown.
//
// A page may be open for minutes, so an edit is refused if the part that it would replace differs from the page. For a single value,
// an entry and the expiry, the node tests that in one step with the write. Other edits read the key again, and write with the
// context or version of that read.

import { plural } from "../shared/dom.ts";
import { isRefusal, messageOf, request } from "./api.ts";
import { type Content, type Entry, entryOf, exists, type Place, pathOf, read, type Sibling, wordsFor } from "./content.ts";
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
  constructor(what: string, when = "since the page showed it") {
    super(`${what} ${when}. Nothing was written.`);
  }
}

const changed = "Another client has written the key";
const gone = "The key has expired or was deleted";

/** The user's word for a TTL that is to be removed. An empty TTL keeps the expiry. */
const never = "never";

const unchanged: Verdict = () => ({ level: "warn", text: "You have changed nothing, so nothing was written." });

/** Stores a value in place of the shown ones. */
export async function putValue(shown: Content, data: Bytes, ttl: string): Promise<Verdict> {
  if (hasOnly(shown, data)) return setExpiry(shown, ttl);
  const [first, second] = shown.siblings;
  if (first && !second) {
    const seen = { type: shown.type, value_base64: toBase64(first.data), expires: shown.expires };
    const response = await change(shown.place, { part: "value", value_base64: toBase64(data), ttl: ttl || undefined, if: seen });
    return judgePut(response, data, "The value was stored.");
  }
  // The condition of this write is enough, and the user may lack the right to read.
  const createsGuarded = shown.place.database !== 0 && !exists(shown);
  const fresh = createsGuarded ? shown : await readAgain(shown, ttl === "" ? hasSameContent : isSame);
  const done = second ? "The siblings were merged." : "The value was stored.";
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
  if (shown.type === "value") await readAgain(shown, isSame);
  const response = await change(shown.place, { part: "expiry", ttl, if: { type: shown.type, expires: shown.expires } });
  return judge(response, (after) => {
    const shouldExpire = ttl.toLowerCase() !== never;
    if (!exists(after) || (after.expires !== undefined) !== shouldExpire) return undefined;
    return after.expires ? `The key expires ${moment(after.expires)}.` : "The key never expires.";
  });
}

export async function remove(shown: Content): Promise<Verdict> {
  const fresh = await readAgain(shown, isSame);
  const response = await write(pathOf(routeOf(fresh.place), fresh.place), { method: "DELETE", headers: conditionOf(fresh) });
  return judge(response, (after) => (exists(after) ? undefined : "The key was deleted."));
}

/** Adds or changes an entry. before is what the page has shown of it, or undefined if the user adds it. */
export async function putEntry(shown: Content, before: Entry | undefined, entry: Entry): Promise<Verdict> {
  const words = wordsFor(shown);
  const subject = `The ${words.entry} ${nameOf(entry.name)}`;
  if (before && equal(before.value, entry.value)) return unchanged;
  if (!before && entryOf(shown, entry.name)) throw new Error(`${subject} exists already. Nothing was written.`);
  const seen = { type: shown.type, missing: !before, value_base64: before && toBase64(before.value) };
  const response = await change(shown.place, {
    name_base64: toBase64(entry.name),
    value_base64: toBase64(entry.value),
    if: seen,
  });
  return judge(response, (after) => {
    const stored = entryOf(after, entry.name);
    if (stored && after.type === "sorted set") return `${subject} has the score ${nameOf(stored.value)}.`;
    return isSameEntry(stored, entry) ? `${subject} was stored.` : undefined;
  });
}

export async function removeEntry(shown: Content, entry: Entry): Promise<Verdict> {
  const seen = { type: shown.type, value_base64: toBase64(entry.value) };
  const response = await change(shown.place, { name_base64: toBase64(entry.name), remove: true, if: seen });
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
  if (exists(shown) && !exists(fresh)) throw new Outdated(gone);
  if (fresh.type !== shown.type || !agrees(shown, fresh)) throw new Outdated(changed);
  return fresh;
}

/** Reports whether two reads have found the same content and the same expiry. */
function isSame(a: Content, b: Content): boolean {
  return a.expires === b.expires && hasSameContent(a, b);
}

/** Reports whether two reads have found the same values and entries. */
function hasSameContent(a: Content, b: Content): boolean {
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
  return write(pathOf(routeOf(fresh.place), fresh.place, `${query}`), { method: "PUT", headers: conditionOf(fresh), body });
}

/** Changes a part of a key, if it still is as the page has shown it. */
function change(place: Place, body: EntryChange): Promise<Response> {
  return write(pathOf("content", place), { method: "POST", body: JSON.stringify(body) });
}

/** Sends a write with a condition. The node's message for a lost race has only a version number, so it is replaced. */
async function write(path: string, init: RequestInit): Promise<Response> {
  try {
    return await request(path, init);
  } catch (error) {
    // The user may lack the right to read, so the page has not always shown the key.
    if (isRefusal(error, "condition_failed")) throw new Outdated(changed, "first");
    if (isRefusal(error, "not_found")) throw new Outdated(gone);
    throw error;
  }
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
