// Reads and shows guarded keys, such as locks. They are apart from the ordinary key with the same name.

import { el } from "../shared/dom.ts";
import { drawVersion } from "../shared/key.ts";
import { getJSON, isRefusal, request } from "./api.ts";
import { pathOf } from "./content.ts";
import { type Bytes, size, visible } from "./format.ts";
import { databases, guardedZero, shownNumber } from "./route.ts";
import type { Status } from "./schemas.ts";
import { drawDownload, expiryOf } from "./value.ts";

export interface GuardedKey {
  database: number;
  /** Undefined for a set or a hash, which only clients of Redis can read. */
  value?: { data: Bytes; version: string; expires: string | undefined };
}

/** Reports whether the cluster has had guarded keys. If not, nobody must ask for one: that would make it choose their owners. */
export async function hasGuardedKeys(signal?: AbortSignal): Promise<boolean> {
  return (await getJSON<Status>("v1/status", signal)).guarded !== undefined;
}

/** Reports whether a request has failed because a cluster has no guarded database 0 until its upgrade is complete. */
export function lacksDatabase(error: unknown, database: number): boolean {
  return database === guardedZero && isRefusal(error, "invalid_request");
}

/** Returns the guarded keys with a name, in all databases. */
export async function readGuarded(key: Bytes): Promise<GuardedKey[]> {
  if (!(await hasGuardedKeys())) return [];
  return (await Promise.all(databases.map((database) => readOne(key, database)))).flat();
}

async function readOne(key: Bytes, database: number): Promise<GuardedKey[]> {
  try {
    const response = await request(pathOf("guarded", { key }, `db=${database}`));
    const version = response.headers.get("ETag")?.replace(/\D/g, "") ?? "";
    const data = new Uint8Array(await response.arrayBuffer());
    return [{ database, value: { data, version, expires: response.headers.get("Dynamo-Expires") ?? undefined } }];
  } catch (error) {
    if (isRefusal(error, "not_found") || lacksDatabase(error, database)) return [];
    if (isRefusal(error, "wrong_type")) return [{ database }];
    throw error;
  }
}

export function drawGuarded({ database, value }: GuardedKey): HTMLElement[] {
  const heading = el("h3", {}, `Guarded key in database ${shownNumber(database)}`);
  if (!value) return [heading, el("p", { class: "muted" }, "It is a set or a hash. A Redis client can read it.")];
  const detail = `${size(value.data.length)}, ${expiryOf(value.expires)}`;
  const version = drawVersion({ dot: `version ${value.version}`, value: visible(value.data), detail });
  return [heading, el("div", { class: "sibling" }, version, drawDownload(value.data))];
}
