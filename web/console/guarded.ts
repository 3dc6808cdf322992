// Reads and shows guarded keys, such as locks. They are apart from the ordinary key with the same name.

import { el } from "../shared/dom.ts";
import { drawVersion } from "../shared/key.ts";
import { getJSON, isRefusal, request, type Status } from "./api.ts";
import { pathOf } from "./content.ts";
import { moment, size, visible } from "./format.ts";

export interface GuardedKey {
  database: number;
  /** Undefined for a set or a hash, which only clients of Redis can read. */
  value?: { data: Uint8Array; version: string; expires: string | null };
}

const databases = 15;

/** Returns the guarded keys with a name, in all databases. */
export async function readGuarded(key: string): Promise<GuardedKey[]> {
  // A cluster without guarded keys is not asked, because the first request makes it choose their owners.
  if (!(await getJSON<Status>("v1/status")).guarded) return [];
  return (await Promise.all(Array.from({ length: databases }, (_, i) => readOne(key, i + 1)))).flat();
}

async function readOne(key: string, database: number): Promise<GuardedKey[]> {
  try {
    const response = await request(`${pathOf("guarded", key)}?db=${database}`);
    const version = response.headers.get("ETag")?.replace(/\D/g, "") ?? "";
    const data = new Uint8Array(await response.arrayBuffer());
    return [{ database, value: { data, version, expires: response.headers.get("Dynamo-Expires") } }];
  } catch (error) {
    if (isRefusal(error, "not_found")) return [];
    if (isRefusal(error, "wrong_type")) return [{ database }];
    throw error;
  }
}

export function drawGuarded({ database, value }: GuardedKey): HTMLElement[] {
  const heading = el("h3", {}, `Guarded key in database ${database}`);
  if (!value) return [heading, el("p", { class: "muted" }, "It is a set or a hash. A client of Redis can read it.")];
  const detail = `${size(value.data.length)}, ${value.expires ? `expires ${moment(value.expires)}` : "never expires"}`;
  return [heading, drawVersion({ dot: `version ${value.version}`, value: visible(value.data), detail })];
}
