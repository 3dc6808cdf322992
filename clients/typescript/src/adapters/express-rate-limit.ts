import { check, type None } from "../arguments.js";
import type { Database } from "../client.js";
import type { DynamoError } from "../errors.js";
import { checkAdapter, ignoreMissing, keysWith } from "./shared.js";

export interface Hits {
  totalHits: number;
  resetTime: Date;
}

/** A store for express-rate-limit, with a counter for each window. Each limiter needs its own store and prefix. */
export class RateLimitStore {
  readonly prefix: string;
  readonly #db: Database;
  #windowMs = 60_000;

  constructor(db: Database, options: { prefix?: string } = {}, ...extra: None) {
    check("RateLimitStore", extra, options, ["prefix"]);
    this.prefix = options.prefix ?? "express/limit/";
    this.#db = db;
    checkAdapter(db, this.prefix);
  }

  init({ windowMs }: { windowMs: number }): void {
    this.#windowMs = windowMs;
  }

  async get(key: string): Promise<Hits | undefined> {
    const totalHits = await this.#db.counter(this.prefix + key).get();
    return totalHits > 0 ? { totalHits, resetTime: await this.#endOfWindow(key) } : undefined;
  }

  async increment(key: string): Promise<Hits> {
    const totalHits = Math.max(1, await this.#add(key, 1));
    return { totalHits, resetTime: await this.#endOfWindow(key) };
  }

  async decrement(key: string): Promise<void> {
    const windowHasEnded = (await this.#add(key, -1)) < 0;
    if (windowHasEnded) await this.increment(key);
  }

  async resetKey(key: string): Promise<void> {
    await this.#db.delete(this.prefix + key);
  }

  async resetAll(): Promise<void> {
    await this.#db.deleteMany(await keysWith(this.#db, this.prefix));
  }

  #add(key: string, amount: number): Promise<number> {
    const counter = this.#db.counter(this.prefix + key);
    return counter.add(amount).catch((error: DynamoError) => {
      if (!error.mayBeStored) throw error;
      return counter.get(); // a retry could count the hit twice
    });
  }

  /** Each hit checks the TTL, so the window also ends if the first hit has failed halfway. */
  async #endOfWindow(key: string): Promise<Date> {
    const expiry = this.#db.expiry(this.prefix + key);
    const leftMs = await expiry.get().catch((error) => ignoreMissing(error) ?? 0);
    if (leftMs === undefined) await expiry.set(this.#windowMs).catch(ignoreMissing);
    return new Date(Date.now() + (leftMs ?? this.#windowMs));
  }
}
