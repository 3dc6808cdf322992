import { check, type None } from "../arguments.js";
import type { Database } from "../client.js";
import { type DynamoError, ignoreFallbacksOnly } from "../errors.js";
import { Keys, limitTtl } from "./shared.js";

/** The codes with which working nodes refuse a value. */
const REFUSALS = ["too_large", "storage_full"];

/** The namespace of a Keyv whose program has not chosen one. */
const DEFAULT_NAMESPACE = "keyv";

/** A storage adapter for Keyv 5, with ordinary keys. Each Keyv needs its own adapter. */
export class KeyvStore {
  readonly opts: { prefix: string };
  readonly #keys: Keys;
  readonly #hasOwnPrefix: boolean;
  #namespace: string | undefined;

  constructor(db: Database, options: { prefix?: string } = {}, ...extra: None) {
    check("KeyvStore", extra, options, ["prefix"]);
    this.opts = { prefix: options.prefix ?? "keyv/" };
    this.#keys = new Keys(db, this.opts.prefix);
    this.#hasOwnPrefix = Boolean(options.prefix);
  }

  /** Keyv sets it. */
  get namespace(): string | undefined {
    return this.#namespace;
  }

  set namespace(namespace: string | undefined) {
    this.#namespace = namespace;
    const isChosen = this.#hasOwnPrefix || namespace !== DEFAULT_NAMESPACE;
    this.#keys.claimDefault(isChosen ? undefined : this.#prefix);
  }

  /** Keyv's types require this method. The adapter has no events; its calls throw their errors. */
  on(): this {
    return this;
  }

  async get<Value>(name: string): Promise<Value | undefined> {
    const result = await this.#keys.inTurn(this.#prefix, name, "read", (key, limits) => this.#keys.db.get(key, limits));
    return result.text as Value | undefined;
  }

  getMany<Value>(names: string[]): Promise<(Value | undefined)[]> {
    return Promise.all(names.map((name) => this.get<Value>(name)));
  }

  /** Reports whether the value is stored. If the nodes refuse it, the key is deleted, because its old value is out of date. */
  async set(name: string, value: string, ttlMs?: number): Promise<boolean> {
    return this.#keys.inTurn(this.#prefix, name, "write", async (key, limits) => {
      try {
        await this.#keys.db.put(key, value, { ...limits, overwrite: true, ttlMs: ttlMs ? limitTtl(ttlMs) : undefined });
        return true;
      } catch (error) {
        if (!REFUSALS.includes((error as DynamoError).code)) throw error;
        // The key stays out of the log, because it can be a secret, such as the ID of a session.
        console.warn(`dynamo-kv: a value with the prefix ${JSON.stringify(this.#prefix)} is not cached: ${error}`);
        await this.#keys.db.delete(key, limits);
        return false;
      }
    });
  }

  /** Reports whether the key has existed. */
  async delete(name: string): Promise<boolean> {
    return this.#keys.inTurn(this.#prefix, name, "write", async (key, limits) => {
      const old = await this.#keys.db.get(key, limits).catch(ignoreFallbacksOnly);
      await this.#keys.db.delete(key, limits);
      return old?.value !== undefined;
    });
  }

  /** Deletes the keys of this namespace. */
  async clear(): Promise<void> {
    await this.#keys.clear(this.#prefix);
  }

  get #prefix(): string {
    return `${this.opts.prefix}${encodeURIComponent(this.namespace ?? "")}/`;
  }
}

/** A storage adapter for Keyv 6, which calls its adapters differently from Keyv 5. Each Keyv needs its own adapter. */
export class Keyv6Store {
  /** Makes Keyv call this adapter directly, and pass the time at which a value expires instead of its TTL. */
  readonly capabilities = { expires: true };
  readonly #store: KeyvStore;
  #namespace: string | undefined;
  #hasClaimedPrefix = false;

  constructor(db: Database, options: { prefix?: string } = {}, ...extra: None) {
    check("Keyv6Store", extra, options, ["prefix"]);
    this.#store = new KeyvStore(db, options);
  }

  /** Keyv sets it if the program has chosen a namespace. */
  get namespace(): string | undefined {
    return this.#namespace;
  }

  set namespace(namespace: string | undefined) {
    this.#namespace = namespace;
    this.#hasClaimedPrefix = false;
    this.#claimedStore();
  }

  async get<Value>(name: string): Promise<Value | undefined> {
    return this.#claimedStore().get<Value>(name);
  }

  getMany<Value>(names: string[]): Promise<(Value | undefined)[]> {
    return Promise.all(names.map((name) => this.get<Value>(name)));
  }

  async has(name: string): Promise<boolean> {
    return (await this.get(name)) !== undefined;
  }

  hasMany(names: string[]): Promise<boolean[]> {
    return Promise.all(names.map((name) => this.has(name)));
  }

  /** Reports whether the value is stored, as `KeyvStore.set` does. `expires` counts milliseconds since 1970. */
  async set(name: string, value: string, expires?: number): Promise<boolean> {
    const ttlMs = typeof expires === "number" ? limitTtl(expires - Date.now()) : undefined;
    return this.#claimedStore().set(name, value, ttlMs);
  }

  setMany(entries: { key: string; value: string; expires?: number }[]): Promise<boolean[]> {
    return Promise.all(entries.map(({ key, value, expires }) => this.set(key, value, expires)));
  }

  /** Reports whether the key has existed. */
  async delete(name: string): Promise<boolean> {
    return this.#claimedStore().delete(name);
  }

  deleteMany(names: string[]): Promise<boolean[]> {
    return Promise.all(names.map((name) => this.delete(name)));
  }

  /** Deletes the keys of this namespace. */
  async clear(): Promise<void> {
    await this.#claimedStore().clear();
  }

  /** Returns the store for this namespace. If Keyv has set none before the first request, it is the default one. */
  #claimedStore(): KeyvStore {
    if (!this.#hasClaimedPrefix) {
      this.#store.namespace = this.#namespace ?? DEFAULT_NAMESPACE; // throws if another store uses the default prefix
      this.#hasClaimedPrefix = true;
    }
    return this.#store;
  }
}
