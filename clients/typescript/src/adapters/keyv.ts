import { check, type None } from "../arguments.js";
import type { Database } from "../client.js";
import { checkAdapter, keysWith } from "./shared.js";

/** A storage adapter for Keyv, with ordinary keys. Each Keyv needs its own adapter. */
export class KeyvStore {
  /** Keyv sets it. */
  namespace: string | undefined;
  readonly opts: { prefix: string };
  readonly #db: Database;

  constructor(db: Database, options: { prefix?: string } = {}, ...extra: None) {
    check("KeyvStore", extra, options, ["prefix"]);
    this.opts = { prefix: options.prefix ?? "keyv/" };
    this.#db = db;
    checkAdapter(db, this.opts.prefix);
  }

  /** Keyv's types require this method. The adapter has no events; its calls throw their errors. */
  on(): this {
    return this;
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    return (await this.#db.get(this.#key(key))).text as Value | undefined;
  }

  getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    return Promise.all(keys.map((key) => this.get<Value>(key)));
  }

  async set(key: string, value: string, ttlMs?: number): Promise<void> {
    await this.#db.put(this.#key(key), value, { overwrite: true, ttlMs: ttlMs ? Math.max(1, ttlMs) : undefined });
  }

  /** Reports whether the key has existed. */
  async delete(key: string): Promise<boolean> {
    const existed = (await this.get(key)) !== undefined;
    await this.#db.delete(this.#key(key));
    return existed;
  }

  /** Deletes the keys of this namespace. */
  async clear(): Promise<void> {
    await this.#db.deleteMany(await keysWith(this.#db, this.#key("")));
  }

  #key(key: string): string {
    return `${this.opts.prefix}${encodeURIComponent(this.namespace ?? "")}/${key}`;
  }
}
