// Tries the cache Keyv, and the rate limiter of Express with its store for Redis.

const assert = require("node:assert/strict");
const KeyvRedis = require("@keyv/redis").default;
const Redis = require("ioredis");
const { Keyv } = require("keyv");
const { RedisStore } = require("rate-limit-redis");

async function main() {
  const url = process.argv[2];

  const cache = new Keyv({ store: new KeyvRedis(url) });
  await cache.set("greeting", { text: "hello" }, 60_000);
  assert.deepEqual(await cache.get("greeting"), { text: "hello" });
  assert.equal(await cache.delete("greeting"), true);
  await cache.setMany([{ key: "a", value: 1 }, { key: "b", value: 2 }]);
  assert.equal(await cache.get("a"), 1);
  await cache.disconnect();

  const nodes = process.argv.slice(2).map((node) => new Redis(node, { maxRetriesPerRequest: null }));
  const limiters = nodes.map((db) => new RedisStore({ sendCommand: (...args) => db.call(...args) }));
  await Promise.all(limiters.map((limiter) => limiter.init({ windowMs: 600_000 })));
  const hits = await Promise.all([...limiters, ...limiters].map((limiter) => limiter.increment("ann")));
  assert.deepEqual(hits.map((hit) => hit.totalHits).sort(), [1, 2, 3, 4, 5, 6]);
  for (const db of nodes) db.disconnect();
}

main();
