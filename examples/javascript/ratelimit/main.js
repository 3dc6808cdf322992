// Limits the requests of each user, with one counter for each user and minute.

import { randomUUID } from "node:crypto";
import { Client } from "dynamo-kv";

/**
 * Allows each user `limit` requests in each window of `seconds`.
 *
 * The limit is approximate. Concurrent requests can get the same count, and each side of a
 * divided cluster counts on its own. Do not use it for a quota that must never be exceeded.
 */
class RateLimiter {
  /**
   * @param {Client} db
   * @param {{limit: number, seconds: number}} options
   */
  constructor(db, { limit, seconds }) {
    this.db = db;
    this.limit = limit;
    this.seconds = seconds;
  }

  /**
   * Counts a request, and returns whether it is within the limit. Throws if the cluster cannot
   * count it. The caller decides whether to serve the request then.
   *
   * @param {string} user
   * @param {number} now the time of the request, as from Date.now()
   */
  async allow(user, now) {
    const key = `rate:${user}:${Math.floor(now / 1000 / this.seconds)}`;
    const count = await this.db.counter(key).add(1, { ttlMs: 2 * this.seconds * 1000 });
    return count <= this.limit;
  }
}

const db = new Client(process.env.DYNAMO_ADDR || "127.0.0.1:7171");

const limiter = new RateLimiter(db, { limit: 3, seconds: 60 });
const ids = { ada: randomUUID(), bob: randomUUID() }; // new users in each run
const start = Date.now();

/**
 * @param {keyof typeof ids} name
 * @param {number} now
 */
async function request(name, now) {
  console.log(`${name}: ${(await limiter.allow(ids[name], now)) ? "allowed" : "refused"}`);
}

for (let i = 0; i < 4; i++) {
  await request("ada", start);
}
await request("bob", start);
console.log("a minute later");
await request("ada", start + 60_000);
