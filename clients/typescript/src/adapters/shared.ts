import { toBytes } from "../bytes.js";
import type { Database, ListOptions } from "../client.js";
import type { Cluster } from "../cluster.js";
import type { DynamoError } from "../errors.js";
import { type Access, nameOf } from "../order.js";
import type { Limits } from "../wire.js";

// The limits of the nodes.
const MAX_KEY_BYTES = 2048;
export const MAX_TTL_MS = 36_500 * 86_400_000;

const HASHED = "#sha256:";

/** A default prefix that a store uses. */
interface Claim {
  prefix: string;
  /** The host and port of each address of its client. */
  hosts: string[];
  /** Is aborted when that client is closed. */
  ended: AbortSignal;
}

/** The claims of all clients of this process. */
const claims = new Set<Claim>();

/** The keys of an adapter. */
export class Keys {
  /** Sends its calls at once, so use it inside of `inTurn`. */
  readonly db: Database;
  readonly #cluster: Cluster;
  #claim: Claim | undefined;

  constructor(client: Database, prefix: string) {
    if (typeof client?.forAdapter !== "function") throw new TypeError("the first argument must be a Client of dynamo-kv");
    if (!prefix) throw new TypeError("the prefix must not be empty, because clearing the store deletes all keys that have it");
    const { db, cluster } = client.forAdapter();
    this.db = db;
    this.#cluster = cluster;
  }

  /**
   * Notes the prefix of this store if the program has not chosen it, and takes undefined otherwise.
   * It throws if another store has got the same one on the same nodes, because they would mix their entries.
   */
  claimDefault(prefix: string | undefined): void {
    if (this.#claim) claims.delete(this.#claim);
    if (!prefix) return;
    const hosts = this.#cluster.nodes.map((node) => node.url.host);
    for (const other of claims) {
      if (other.ended.aborted) {
        claims.delete(other);
      } else if (other.prefix === prefix && other.hosts.some((host) => hosts.includes(host))) {
        const advice =
          "give each store its own prefix, name the same prefix if they should share their keys, or close its client";
        throw new TypeError(`another store uses the default prefix "${prefix}" on these nodes; ${advice}`);
      }
    }
    this.#claim = { prefix, hosts, ended: this.#cluster.closing };
    claims.add(this.#claim);
  }

  /** Runs the requests of a call when the earlier writes of its key have ended. `work` gets the key as the nodes store it. */
  inTurn<T>(prefix: string, name: string, access: Access, work: (key: string, limits: Limits) => Promise<T>): Promise<T> {
    return this.#cluster.order.run([nameOf(prefix + name)], access, {}, async (limits) =>
      work(await storedKey(prefix, name), limits),
    );
  }

  /** Lists the stored keys with a prefix, when their earlier writes have ended. */
  async list(prefix: string, options?: ListOptions): Promise<string[]> {
    await this.#cluster.order.awaitPrefix(prefix);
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
  const digest = await crypto.subtle.digest("SHA-256", bytes.slice());
  return new Uint8Array(digest).toHex().toUpperCase(); // stored keys have the hash in upper case
}

/** Returns the nearest TTL that nodes accept. */
export function limitTtl(ms: number): number {
  return Math.min(Math.max(1, ms), MAX_TTL_MS);
}

/** Ignores the error of a TTL whose key has expired or was deleted, or is unknown because no owner has answered. */
export function ignoreMissing(error: DynamoError): undefined {
  if (error.code !== "not_found" && !error.fallbacksOnly) throw error;
}
