import { check, type None } from "../arguments.js";
import type { Database } from "../client.js";
import type { DynamoError } from "../errors.js";
import type { Hit } from "../typed.js";
import type { Limits } from "../wire.js";
import { ignoreMissing, Keys, limitTtl } from "./shared.js";

const OLD_RELEASE_MS = 5000; // how long the nodes are assumed not to know windows

export interface Hits {
  totalHits: number;
  resetTime: Date;
}

/** A store for express-rate-limit, with a counter for each window. Each limiter needs its own store and prefix. */
export class RateLimitStore {
  readonly prefix: string;
  readonly #keys: Keys;
  #windowMs = 60_000;
  /** performance.now() when a node has last refused the parameter window. */
  #refusedWindow = -Infinity;

  constructor(db: Database, options: { prefix?: string } = {}, ...extra: None) {
    check("RateLimitStore", extra, options, ["prefix"]);
    this.prefix = options.prefix ?? "express/limit/";
    this.#keys = new Keys(db, this.prefix);
  }

  init({ windowMs }: { windowMs: number }): void {
    this.#windowMs = limitTtl(windowMs);
  }

  async get(name: string): Promise<Hits | undefined> {
    return this.#keys.inTurn(this.prefix, name, "read", async (key, limits) => {
      const count = await this.#keys.db.counter(key).get(limits);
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
    let count: number;
    try {
      const hit = await this.#tryHit(key, amount, limits);
      if (hit) return hit;
      count = await counter.add(amount, limits);
    } catch (error) {
      if (!(error as DynamoError).mayBeStored) throw error;
      count = await counter.get(limits); // a retry could count the hit twice
    }
    return this.#withWindow(key, count, limits);
  }

  /** Counts with one request. Returns nothing if the nodes run a release that cannot do that. */
  async #tryHit(key: string, amount: number, limits: Limits): Promise<Hit | undefined> {
    if (performance.now() - this.#refusedWindow < OLD_RELEASE_MS) return undefined;
    try {
      return await this.#keys.db.counter(key).hit(this.#windowMs, amount, limits);
    } catch (error) {
      if (String(error).includes('parameter "window" is unknown')) this.#refusedWindow = performance.now();
      else if ((error as DynamoError).code !== "unsupported") throw error;
      return undefined;
    }
  }

  /** Adds the TTL to a count. It sets a missing TTL, so the window also ends if its first hit has failed halfway. */
  async #withWindow(key: string, count: number, limits: Limits): Promise<Hit> {
    const expiry = this.#keys.db.expiry(key);
    const leftMs = await expiry.get(limits).catch((error) => ignoreMissing(error) ?? 0);
    if (leftMs === undefined) await expiry.set(this.#windowMs, limits).catch(ignoreMissing);
    return { count, ttlMs: leftMs ?? this.#windowMs };
  }
}

function hitsOf({ count, ttlMs }: Hit): Hits {
  return { totalHits: Math.max(1, count), resetTime: new Date(Date.now() + ttlMs) };
}
