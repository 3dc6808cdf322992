// Tries the cache Keyv, the rate limiter of Express with its store for Redis, and the job queue BullMQ.

const assert = require("node:assert/strict");
const KeyvRedis = require("@keyv/redis").default;
const { Queue } = require("bullmq");
const Redis = require("ioredis");
const { Keyv } = require("keyv");
const { RedisStore } = require("rate-limit-redis");

async function main() {
  const url = process.argv[2];

  const cache = new Keyv({ store: new KeyvRedis(url) });
  await cache.set("greeting", { text: "hello" }, 60_000);
  assert.deepEqual(await cache.get("greeting"), { text: "hello" });
  assert.equal(await cache.delete("greeting"), true);
  // setMany sends a transaction with two keys, and does not throw its error.
  await cache.setMany([{ key: "a", value: 1 }, { key: "b", value: 2 }]);
  assert.equal(await cache.get("a"), undefined);
  await cache.disconnect();

  const db = new Redis(url, { maxRetriesPerRequest: null });
  const limiter = new RedisStore({ sendCommand: (...args) => db.call(...args) });
  await assert.rejects(async () => {
    await limiter.init({ windowMs: 60_000 });
    await limiter.increment("ann");
  }, /SCRIPT is not supported/);

  // Database 1 runs its scripts.
  const guarded = new Redis(`${url}/1`);
  const working = new RedisStore({ sendCommand: (...args) => guarded.call(...args) });
  await working.init({ windowMs: 600_000 });
  const hits = await Promise.all([1, 2, 3].map(() => working.increment("ann")));
  assert.deepEqual(hits.map((hit) => hit.totalHits).sort(), [1, 2, 3]);
  guarded.disconnect();

  const queue = new Queue("mail", { connection: db });
  queue.on("error", () => {}); // add gets the same error
  await assert.rejects(queue.add("greet", {}), /EVAL(SHA)? is not supported/);
  await queue.close();
  db.disconnect();
}

main();
