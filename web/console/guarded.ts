// Reads guarded keys, such as locks and the keys of Redis clients. They are apart from the ordinary key with the same name.

import { getJSON, isRefusal } from "./api.ts";
import { type Content, missing, type Place, read } from "./content.ts";
import { guardedZero } from "./route.ts";
import type { Status } from "./schemas.ts";

/** A browser has six connections to a node. Slow reads must not take all, or the node would seem to be frozen. */
const readsAtOnce = 4;

/** Reports whether the cluster has had guarded keys. If not, nobody must ask for one: that would make it choose their owners. */
export async function hasGuardedKeys(signal?: AbortSignal): Promise<boolean> {
  return (await getJSON<Status>("v1/status", signal)).guarded !== undefined;
}

/** Reports whether a request has failed because a cluster has no guarded database 0 until its upgrade is complete. */
export function lacksDatabase(error: unknown, database: number): boolean {
  return database === guardedZero && isRefusal(error, "invalid_request");
}

/** Returns the content of guarded keys, in the order of their places. */
export async function readGuarded(places: Place[]): Promise<Content[]> {
  if (places.length === 0 || !(await hasGuardedKeys())) return places.map(missing);
  const found: Content[] = [];
  while (found.length < places.length) {
    found.push(...(await Promise.all(places.slice(found.length, found.length + readsAtOnce).map(readOne))));
  }
  return found;
}

async function readOne(place: Place): Promise<Content> {
  try {
    return await read(place);
  } catch (error) {
    if (lacksDatabase(error, place.database)) return missing(place);
    throw error;
  }
}
