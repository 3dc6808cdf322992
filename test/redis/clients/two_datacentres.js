// Uses rate-limit-redis in database 100 of one datacentre. The arguments are the phase (before, copied, cut or merged), and the
// addresses of the datacentre's nodes.

const assert = require("node:assert/strict");
const Redis = require("ioredis");
const { RedisStore } = require("rate-limit-redis");

const HITS = 30;

// Counts HITS concurrent requests of a user, at all nodes.
async function visit(stores, user, earlier) {
  const wanted = Array.from({ length: HITS }, (_, i) => earlier + i + 1);
  const hits = await Promise.all(wanted.map((n) => stores[n % stores.length].increment(user)));
  assert.deepEqual(new Set(hits.map((hit) => hit.totalHits)), new Set(wanted));
}

async function main() {
  const [phase, ...addrs] = process.argv.slice(2);
  const nodes = addrs.map((addr) => new Redis(`redis://${addr}/100`));
  const stores = nodes.map((db) => new RedisStore({ sendCommand: (...args) => db.call(...args) }));
  await Promise.all(stores.map((store) => store.init({ windowMs: 3_600_000 })));

  if (phase === "before") {
    await visit(stores, "ann", 0);
  } else if (phase === "copied") {
    for (const store of stores) assert.equal((await store.get("ann")).totalHits, HITS);
  } else if (phase === "cut") {
    await visit(stores, "ann", HITS);
    await visit(stores, "bob", 0);
  } else {
    assert.equal((await stores[0].get("ann")).totalHits, 3 * HITS);
    // The script begins a window with SET 1. Both sides have done that, and only one SET stays.
    assert.equal((await stores[0].get("bob")).totalHits, 2 * HITS - 1);
  }
  for (const db of nodes) db.disconnect();
}

main();
