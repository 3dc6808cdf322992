import { check, LIMITS, type None, READ } from "./arguments.js";
import { Batcher } from "./batcher.js";
import { type Data, nameFromBase64, snapshot } from "./bytes.js";
import { type ClientOptions, Cluster } from "./cluster.js";
import { Collection } from "./collection.js";
import { Guarded } from "./guarded.js";
import { acquire, type Lock, type LockOptions } from "./lock.js";
import { unordered } from "./order.js";
import { Store } from "./store.js";
import { type Limits, type Options, pathOf, type Request, requestOf } from "./wire.js";

const CLIENT = ["user", "secret", "timeoutMs", "attemptTimeoutMs", "shuffle", "maxInFlight", "onRequest", "fetch"];

const LIST_MS = 30_000; // for a page of keys, as in the HTTP API

export interface ListOptions extends Options {
  /** Set it if you delete what you list. It completes earlier deletes that too few nodes store. */
  confirmDeletes?: boolean;
}

const LIST = [...READ, "confirmDeletes"];

function listRequest(path: string, prefix: Data | undefined, options: ListOptions): Request {
  const headers = { "Dynamo-Confirm-Deletes": options.confirmDeletes ? "default" : undefined };
  return { ...requestOf("GET", path, options, { prefix: prefix && snapshot(prefix) }), headers };
}

/** All operations of a client or a session. */
export class Database extends Store {
  /** Returns a session, whose gets see its own latest put or delete. */
  session(...extra: None): Database {
    check("session()", extra);
    return new Database(this.batcher, new Map());
  }

  collection(name: Data, ...extra: None): Collection {
    check("collection(name)", extra);
    return new Collection(this.batcher, this.contexts, snapshot(name));
  }

  guarded(key: Data, options: { db?: number } = {}, ...extra: None): Guarded {
    check("guarded", extra, options, ["db"]);
    return new Guarded(this.cluster, { path: pathOf("guarded", key), db: options.db });
  }

  /** Waits for a lock, which you must release. Throws LockedError when `waitMs` is over. */
  async lock(key: Data, options: LockOptions = {}, ...extra: None): Promise<Lock> {
    check("lock", extra, options, ["ttlMs", "waitMs", "db", "signal"]);
    return acquire(this.cluster, { path: pathOf("guarded", key), db: options.db }, options);
  }

  /** Holds a lock while `work` runs. Throws LockLostError if the lock was lost meanwhile. */
  async withLock<T>(key: Data, work: (lock: Lock) => T | Promise<T>, options?: LockOptions, ...extra: None): Promise<T> {
    const lock = await this.lock(key, options, ...extra);
    try {
      const result = await work(lock);
      await lock.release();
      return result;
    } catch (error) {
      await lock.release().catch(() => {}); // the first error matters, and the TTL releases the lock
      throw error;
    }
  }

  /** Yields the ordinary keys that have a prefix, in no order. */
  keys(prefix?: Data, options: ListOptions = {}, ...extra: None): AsyncGenerator<string, void> {
    check("keys", extra, options, LIST);
    return this.#names(listRequest("/v1/keys", prefix, options), "keys", "key");
  }

  /** Yields the guarded keys that have a prefix, in no order. */
  guardedKeys(prefix?: Data, options: Limits & { db?: number } = {}, ...extra: None): AsyncGenerator<string, void> {
    check("guardedKeys", extra, options, ["db", ...LIMITS]);
    return this.#names(requestOf("GET", "/v1/guarded", options, { prefix, db: options.db }), "keys", "key");
  }

  /** Yields the names of the collections that have a prefix, in no order. */
  collections(prefix?: Data, options: ListOptions = {}, ...extra: None): AsyncGenerator<string, void> {
    check("collections", extra, options, LIST);
    return this.#names(listRequest("/v1/collections", prefix, options), "collections", "name");
  }

  /** Throws UnavailableError unless a node can serve all ordinary keys, or with `guarded` all keys. */
  async ping(options: Limits & { guarded?: boolean } = {}, ...extra: None): Promise<void> {
    check("ping", extra, options, ["guarded", ...LIMITS]);
    await this.cluster.call(requestOf("GET", "/health", options, { available: options.guarded ? "all" : "ordinary" }));
  }

  /** @internal Returns the cluster, and a client that ignores its order. An adapter's call takes one turn for all its requests. */
  forAdapter(): { cluster: Cluster; db: Database } {
    return { cluster: this.cluster, db: new Database(new Batcher(this.cluster, unordered), this.contexts) };
  }

  async *#names(request: Request, list: "keys" | "collections", field: string): AsyncGenerator<string, void> {
    request.extraMs = LIST_MS;
    for await (const page of this.cluster.pages<Record<string, Record<string, string>[]>>(request)) {
      for (const entry of page[list] ?? []) yield entry[field] ?? nameFromBase64(entry[`${field}_base64`] ?? "");
    }
  }
}

/** A client for a cluster. It connects with its first request. Share it across your program. */
export class Client extends Database {
  constructor(addresses: string | readonly string[], options: ClientOptions = {}, ...extra: None) {
    check("Client", extra, options, CLIENT);
    super(new Batcher(new Cluster(typeof addresses === "string" ? addresses.split(",") : addresses, options)), undefined);
  }

  /** Ends all watches, and closes the idle connections. */
  close(): void {
    this.cluster.close();
  }
}
