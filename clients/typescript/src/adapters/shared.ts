import { hex, toBytes } from "../bytes.js";
import type { Database, ListOptions } from "../client.js";
import type { DynamoError } from "../errors.js";
import { type Access, type KeyOrder, nameOf } from "../order.js";
import type { Limits } from "../wire.js";

// The limits of the nodes.
const MAX_KEY_BYTES = 2048;
export const MAX_TTL_MS = 36_500 * 86_400_000;

const HASHED = "#sha256:";

/** For each client, the default prefixes that its stores use. */
const defaultsInUse = new WeakMap<KeyOrder, Set<string>>();

/** The keys of an adapter. */
export class Keys {
  /** Sends its calls at once, so use it inside of `inTurn`. */
  readonly db: Database;
  readonly #order: KeyOrder;
  #claimed: string | undefined;

  constructor(client: Database, prefix: string) {
    if (typeof client?.forAdapter !== "function") throw new TypeError("the first argument must be a Client of dynamo-kv");
    if (!prefix) throw new TypeError("the prefix must not be empty, because clearing the store deletes all keys that have it");
    const { db, order } = client.forAdapter();
    this.db = db;
    this.#order = order;
  }

  /**
   * Notes the prefix of this store if the program has not chosen it, and takes undefined otherwise.
   * It throws if another store of the client has got the same one, because they would mix their entries.
   */
  claimDefault(prefix: string | undefined): void {
    if (prefix === this.#claimed) return;
    const inUse = defaultsInUse.get(this.#order) ?? new Set();
    defaultsInUse.set(this.#order, inUse);
    if (prefix && inUse.has(prefix)) {
      const advice = "give each store its own prefix, or name the same prefix if they should share their keys";
      throw new TypeError(`another store of this client uses the default prefix "${prefix}"; ${advice}`);
    }
    if (this.#claimed) inUse.delete(this.#claimed);
    if (prefix) inUse.add(prefix);
    this.#claimed = prefix;
  }

  /** Runs the requests of a call when the earlier writes of its key have ended. `work` gets the key as the nodes store it. */
  inTurn<T>(prefix: string, name: string, access: Access, work: (key: string, limits: Limits) => Promise<T>): Promise<T> {
    return this.#order.run([nameOf(prefix + name)], access, {}, async (limits) => work(await storedKey(prefix, name), limits));
  }

  /** Lists the stored keys with a prefix, when their earlier writes have ended. */
  async list(prefix: string, options?: ListOptions): Promise<string[]> {
    await this.#order.awaitPrefix(prefix);
    const keys = new Set<string>(); // a list can repeat a key
    for await (const key of this.db.keys(prefix, options)) keys.add(key);
    return [...keys];
  }

  /** Deletes the keys with a prefix. */
  async clear(prefix: string): Promise<void> {
    await this.db.deleteMany(await this.list(prefix, { confirmDeletes: true }));
  }
}

/** Returns the key for a name, which is hashed if it is too long. */
async function storedKey(prefix: string, name: string): Promise<string> {
  const key = prefix + name;
  // A visitor who chooses the hash of a long name as a name must not reach that entry.
  const looksHashed = key.startsWith(HASHED, prefix.length);
  const bytes = toBytes(key);
  if (bytes.length <= MAX_KEY_BYTES && !looksHashed) return key;
  return prefix + HASHED + (await sha256(bytes));
}

async function sha256(bytes: Uint8Array): Promise<string> {
  // Node.js 18 has no global crypto. The variable keeps bundlers for other runtimes from resolving its module.
  const ofNode = "node:crypto";
  const subtle: SubtleCrypto = globalThis.crypto?.subtle ?? (await import(ofNode)).subtle;
  return Array.from(new Uint8Array(await subtle.digest("SHA-256", bytes.slice())), hex).join("");
}

/** Returns the nearest TTL that nodes accept. */
export function limitTtl(ms: number): number {
  return Math.min(Math.max(1, ms), MAX_TTL_MS);
}

/** Ignores the error of a TTL whose key has expired or was deleted. */
export function ignoreMissing(error: DynamoError): undefined {
  if (error.code !== "not_found") throw error;
}
