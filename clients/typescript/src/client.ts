import { type Data, nameFromBase64, toBytes } from "./bytes.js";
import { type ClientOptions, Cluster } from "./cluster.js";
import { Guarded } from "./guarded.js";
import { acquire, type Lock, type LockOptions } from "./lock.js";
import { Row, type RowJson } from "./results.js";
import { Store } from "./store.js";
import { type WatchEvent, type WatchOptions, watch } from "./watch.js";
import { type Options, pathOf, queryOf, type Request } from "./wire.js";

export interface RangeOptions extends Options {
  prefix?: Data;
  /** The lowest key. */
  from?: Data;
  /** All keys are below this one. */
  to?: Data;
  reverse?: boolean;
  limit?: number;
}

const LIST_MS = 30_000; // for a page of keys, as in the HTTP API

/** Rows in the order of their keys. */
export class Collection extends Store {
  constructor(
    cluster: Cluster,
    contexts: Map<string, string> | undefined,
    private readonly name: Data,
  ) {
    super(cluster, contexts, name);
  }

  async *range(options: RangeOptions = {}): AsyncGenerator<Row, void> {
    const { prefix, from, to, reverse, limit, signal } = options;
    const query = { ...queryOf(options), prefix, from, to, reverse };
    const request: Request = { method: "GET", path: pathOf("rows", this.name), query, signal, extraMs: 1000 };
    for await (const row of this.cluster.pages<RowJson>(request, "rows", limit)) yield new Row(row);
  }

  /** Yields all rows and then their changes. After a failure, it resumes at another node. */
  watch(options: WatchOptions = {}): AsyncGenerator<WatchEvent, void> {
    return watch(this.cluster, pathOf("watch", this.name), options);
  }
}

/** All operations of a client or a session. */
export class Database extends Store {
  /** Returns a session, whose gets see its own latest put or delete. */
  session(): Database {
    return new Database(this.cluster, new Map());
  }

  collection(name: Data): Collection {
    return new Collection(this.cluster, this.contexts, toBytes(name));
  }

  guarded(key: Data, options: { db?: number } = {}): Guarded {
    return new Guarded(this.cluster, { path: pathOf("guarded", key), db: options.db });
  }

  /** Waits for a lock, which you must release. Throws LockedError when `waitMs` is over. */
  async lock(key: Data, options: LockOptions = {}): Promise<Lock> {
    return acquire(this.cluster, { path: pathOf("guarded", key), db: options.db }, options);
  }

  /** Holds a lock while `work` runs. Throws LockLostError if the lock was lost meanwhile. */
  async withLock<T>(key: Data, work: (lock: Lock) => T | Promise<T>, options?: LockOptions): Promise<T> {
    const lock = await this.lock(key, options);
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
  async *keys(prefix?: Data, options: Options = {}): AsyncGenerator<string, void> {
    const query = { ...queryOf(options), prefix };
    const request: Request = { method: "GET", path: "/v1/keys", query, signal: options.signal, extraMs: LIST_MS };
    for await (const entry of this.cluster.pages<{ key?: string; key_base64: string }>(request, "keys")) {
      yield entry.key ?? nameFromBase64(entry.key_base64);
    }
  }
}

/** A client for a cluster. It connects with its first request, and needs no closing. Share it across your program. */
export class Client extends Database {
  constructor(addresses: string | readonly string[], options: ClientOptions = {}) {
    super(new Cluster(typeof addresses === "string" ? addresses.split(",") : addresses, options), undefined);
  }
}
