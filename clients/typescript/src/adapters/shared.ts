import type { Database } from "../client.js";
import type { DynamoError } from "../errors.js";

/** Checks the first argument and the prefix of an adapter. */
export function checkAdapter(db: Database, prefix: string): void {
  if (typeof db?.deleteMany !== "function") throw new TypeError("the first argument must be a Client of dynamo-kv");
  if (!prefix) throw new TypeError("the prefix must not be empty, because clearing the store deletes all keys that have it");
}

export async function keysWith(db: Database, prefix: string): Promise<string[]> {
  const keys = new Set<string>(); // a list can repeat a key
  for await (const key of db.keys(prefix)) keys.add(key);
  return [...keys];
}

/** Ignores the error of a TTL whose key has expired or was deleted. */
export function ignoreMissing(error: DynamoError): undefined {
  if (error.code !== "not_found") throw error;
}
