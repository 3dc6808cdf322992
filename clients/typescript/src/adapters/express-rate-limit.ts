import { check, type None } from "../arguments.js";
import type { Database } from "../client.js";
import { type DynamoError, ignoreFallbacksOnly } from "../errors.js";
import type { Hit } from "../typed.js";
import type { Limits } from "../wire.js";
import { ignoreMissing, Keys, MAX_TTL_MS } from "./shared.js";

export interface Hits {
  totalHits: number;
  resetTime: Date;
}

/** A store for express-rate-limit, with a counter for each window. Each limiter needs its own store and prefix. */
export class RateLimitStore {
  readonly prefix: string;
  readonly #keys: Keys;
  #windowMs = 60_000;

  constructor(db: Database, options: { prefix?: string } = {}, ...extra: None) {
    check("RateLimitStore", extra, options, ["prefix"]);
    this.prefix = options.prefix ?? "express/limit/";
    this.#keys = new Keys(db, this.prefix);
    if (!options.prefix) this.#keys.claimDefault(this.prefix);
  }

  init({ windowMs }: { windowMs: number }): void {
    // The limiter only logs the errors of this method, so each hit refuses a window that is too short.
    this.#windowMs = Math.min(windowMs, MAX_TTL_MS);
  }

  async get(name: string): Promise<Hits | undefined> {
    return this.#keys.inTurn(this.prefix, name, "read", async (key, limits) => {
      const count = await this.#read(key, limits);
      return count > 0 ? hitsOf(await this.#withWindow(key, count, limits)) : undefined;
    });
  }

  async increment(name: string): Promise<Hits> {
    return hitsOf(await this.#keys.inTurn(this.prefix, name, "increment", (key, limits) => this.#count(key, 1, limits)));
  }

  async decrement(name: string): Promise<void> {
    await this.#keys.inTurn(this.prefix, name, "increment", async (key, limits) => {
      const windowHasEnded = (await this.#count(key, -1, limits)).count < 0;
      if (windowHasEnded) await this.#count(key, 1, limits);
    });
  }

  async resetKey(name: string): Promise<void> {
    await this.#keys.inTurn(this.prefix, name, "write", (key, limits) => this.#keys.db.delete(key, limits));
  }

  async resetAll(): Promise<void> {
    await this.#keys.clear(this.prefix);
  }

  async #count(key: string, amount: number, limits: Limits): Promise<Hit> {
    const counter = this.#keys.db.counter(key);
    try {
      return await counter.hit(this.#windowMs, amount, limits);
    } catch (error) {
      if (!(error as DynamoError).mayBeStored) throw error;
      const count = await this.#read(key, limits); // a retry could count the hit twice
      return this.#withWindow(key, count, limits);
    }
  }

  /** Each side of a network partition counts by itself, so a counter that only its owners may have is 0. */
  async #read(key: string, limits: Limits): Promise<number> {
    return (await this.#keys.db.counter(key).get(limits).catch(ignoreFallbacksOnly)) ?? 0;
  }

  /** Adds the TTL to a count. A counter without a TTL gets a whole window from its next hit. */
  async #withWindow(key: string, count: number, limits: Limits): Promise<Hit> {
    const expiry = this.#keys.db.expiry(key);
    const leftMs = await expiry.get(limits).catch((error) => ignoreMissing(error) ?? 0);
    return { count, ttlMs: leftMs ?? this.#windowMs };
  }
}

function hitsOf({ count, ttlMs }: Hit): Hits {
  return { totalHits: Math.max(1, count), resetTime: new Date(Date.now() + ttlMs) };
}
