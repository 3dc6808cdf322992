// Uses the database with ioredis, in the plain configuration.

const assert = require("node:assert/strict");
const Redis = require("ioredis");

async function main() {
  const db = new Redis(process.argv[2]);

  // Strings, which may end after some time
  await db.set("greeting", "hello", "EX", 60);
  assert.equal(await db.get("greeting"), "hello");
  const ttl = await db.ttl("greeting");
  assert(ttl > 0 && ttl <= 60);
  assert.equal(await db.get("missing"), null);

  // Counters, in a pipeline. Each command takes effect on its own.
  const replies = await db.pipeline().incr("visits").incrby("visits", 9).decr("visits").exec();
  assert.deepEqual(replies, [[null, 1], [null, 10], [null, 9]]);

  // Sets
  assert.equal(await db.sadd("fruits", "apple", "pear"), 2);
  assert.equal(await db.sismember("fruits", "pear"), 1);
  assert.deepEqual((await db.smembers("fruits")).sort(), ["apple", "pear"]);

  // Hashes
  assert.equal(await db.hset("user:1", { name: "Ann", logins: 1 }), 2);
  assert.equal(await db.hincrby("user:1", "logins", 1), 2);
  assert.deepEqual(await db.hgetall("user:1"), { name: "Ann", logins: "2" });

  // The keys that match a pattern
  await db.mset({ "user:2": "Bob", "user:3": "Eve" });
  const found = [];
  for await (const keys of db.scanStream({ match: "user:*" })) found.push(...keys);
  assert.deepEqual(found.sort(), ["user:1", "user:2", "user:3"]);

  // Of concurrent clients of all nodes, only one gets a lock.
  const nodes = process.argv.slice(2).map((url) => new Redis(url));
  const locks = await Promise.all([...nodes, ...nodes].map((node) => node.set("lock", "mine", "NX")));
  assert.deepEqual(locks.filter(Boolean), ["OK"]);

  await Promise.all([db, ...nodes].map((node) => node.quit()));
}

main();
