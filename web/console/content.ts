// Reads and writes a key.

import { isRefusal, request } from "./api.ts";
import { type Bytes, encode, fromBase64, percentEncode } from "./format.ts";
import type { MapFields, SetMembers, Siblings } from "./schemas.ts";

export interface Sibling {
  data: Bytes;
  timestamp: string;
  expires: string | undefined;
}

/** A member of a set, or a field of a map. */
export interface Entry {
  name: Bytes;
  value?: Bytes;
}

/** What a read has found. A key that does not exist has no siblings. */
export type Content =
  | { type: "values"; siblings: Sibling[]; context: string }
  | { type: "set" | "map"; entries: Entry[]; expires: string | undefined };

/** A key, or a row of the collection with this name. */
export interface Name {
  key: Bytes;
  row?: Bytes | undefined;
}

export function pathOf(route: string, { key, row }: Name, query = ""): string {
  const name = percentEncode(key);
  if (name === "." || name === "..") throw new Error(`browsers cannot send the key ${name}; use dynamo get`);
  const all = [row && `row=${percentEncode(row)}`, query].filter(Boolean).join("&");
  return `v1/${row && route === "kv" ? "rows" : route}/${name}${all && `?${all}`}`;
}

export async function read(key: Name): Promise<Content> {
  try {
    const response = await request(pathOf("kv", key));
    return { type: "values", siblings: await siblingsOf(response), context: response.headers.get("Dynamo-Context") ?? "" };
  } catch (error) {
    if (isRefusal(error, "not_found"))
      return { type: "values", siblings: [], context: error.headers.get("Dynamo-Context") ?? "" };
    if (!isRefusal(error, "wrong_type")) throw error;
  }
  return readEntries("set", key).catch((error) =>
    isRefusal(error, "wrong_type") ? readEntries("map", key) : Promise.reject(error),
  );
}

async function siblingsOf(response: Response): Promise<Sibling[]> {
  if (response.status === 300) {
    const { siblings }: Siblings = await response.json();
    return siblings.map(({ data, timestamp, expires }) => ({ data: fromBase64(data), timestamp, expires }));
  }
  const data = new Uint8Array(await response.arrayBuffer());
  const { headers } = response;
  return [{ data, timestamp: headers.get("Dynamo-Timestamp") ?? "", expires: headers.get("Dynamo-Expires") ?? undefined }];
}

async function readEntries(type: "set" | "map", key: Name): Promise<Content> {
  const response = await request(pathOf(`${type}s`, key));
  const body: Partial<SetMembers & MapFields> = await response.json();
  const entriesOf = (bytesOf: (text: string) => Bytes, members: string[] = [], fields: Record<string, string> = {}): Entry[] => [
    ...members.map((name) => ({ name: bytesOf(name) })),
    ...Object.entries(fields).map(([name, value]) => ({ name: bytesOf(name), value: bytesOf(value) })),
  ];
  const entries = [
    ...entriesOf(encode, body.members, body.fields),
    ...entriesOf(fromBase64, body.members_base64, body.fields_base64),
  ];
  return { type, entries, expires: response.headers.get("Dynamo-Expires") ?? undefined };
}

/** Replaces what was read. content is undefined if the user may not read; then the write replaces all that is stored. */
export function put(key: Name, content: Content | undefined, body: BodyInit, end: { ttl?: string; expires?: string }) {
  const query = new URLSearchParams(Object.entries(end).filter(([, value]) => value));
  return write(key, content, query, { method: "PUT", body });
}

/** Deletes what was read. content is as for put. */
export function remove(key: Name, content: Content | undefined): Promise<Response> {
  if (content && content.type !== "values") return request(pathOf(`${content.type}s`, key), { method: "DELETE" });
  return write(key, content, new URLSearchParams(), { method: "DELETE" });
}

function write(key: Name, content: Content | undefined, query: URLSearchParams, init: RequestInit): Promise<Response> {
  const headers = new Headers();
  if (content?.type !== "values") query.set("overwrite", "true");
  else if (content.context) headers.set("Dynamo-Context", content.context);
  return request(pathOf("kv", key, query.toString()), { ...init, headers });
}
