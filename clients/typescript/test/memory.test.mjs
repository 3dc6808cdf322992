// Sends the same random calls to each adapter and to its framework's store in memory. SEED chooses other calls.
// Each allowance here is in docs/frameworks.md, "Differences from stores in memory".

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { promisify } from "node:util";
import { Client } from "dynamo-kv";
import { RateLimitStore } from "dynamo-kv/express-rate-limit";
import { SessionStore } from "dynamo-kv/express-session";
import { Keyv6Store, KeyvStore } from "dynamo-kv/keyv";
import { MemoryStore, rateLimit } from "express-rate-limit";
import session from "express-session";
import Keyv from "keyv";
import Keyv6, { KeyvMemoryAdapter } from "keyv6";
import { addresses, patient } from "./nodes.mjs";

const SEED = process.env.SEED ?? "1";
const ROUNDS = 100;
const HOUR = 3_600_000;
const CENTURIES = 1e13;
const KEYS = ["a", "é /../?%", "é".repeat(1100), `${"é".repeat(1100)}2`];
const db = new Client(addresses, patient);

let draws = 0;

/** @template T @param {T[]} choices */
function pick(choices) {
  return choices[createHash("sha256").update(`${SEED} ${draws++}`).digest().readUInt32BE() % choices.length];
}

/** @template Store @typedef {Record<string, (store: Store, key: string, n: number) => Promise<unknown>>} Calls */

/** @template Store @param {Calls<Store>} calls */
function draw(calls) {
  return Array.from({ length: pick([1, 2, 4, 8]) }, () => {
    const [name, call] = pick(Object.entries(calls));
    return { name, call, key: pick(KEYS), n: draws };
  });
}

/**
 * Each round begins some writes and then some reads, without waiting in between.
 * @template Store @param {Store[]} stores @param {{ writes: Calls<Store>, reads: Calls<Store>, alone: Calls<Store> }} calls
 */
async function compare(stores, { writes, reads, alone }) {
  for (let round = 0; round < ROUNDS; round++) {
    const steps = round % 5 === 4 ? draw(alone).slice(0, 1) : [...draw(writes), ...draw(reads)];
    const results = [];
    for (const store of stores) {
      const running = steps.map(async ({ name, call, key, n }, i) => {
        const place = name === "increment" ? "any" : i; // overlapping increments get their counts in any order
        return `${place}: ${name} of key ${KEYS.indexOf(key)}: ${JSON.stringify(await call(store, key, n))}`;
      });
      results.push({ SEED, round, lines: (await Promise.all(running)).sort() });
    }
    assert.deepEqual(results[0], results[1]);
  }
}

test("Keyv 5", ({ name }) => {
  const stores = [new KeyvStore(db, { prefix: `memory/${name}` }), new Map()];
  return compareCaches(stores.map((store) => new Keyv(store, { throwOnErrors: true })));
});

test("Keyv 6", ({ name }) => {
  // Keyv's own deleteMany waits after each key, so later calls would overtake it.
  const memory = new KeyvMemoryAdapter(new Map());
  memory.deleteMany = (keys) => Promise.all(keys.map((key) => memory.delete(key)));
  const stores = [new Keyv6Store(db, { prefix: `memory/${name}` }), memory];
  return compareCaches(stores.map((store) => new Keyv6(store)));
});

/** @param {Record<"set" | "delete" | "get" | "getMany" | "has" | "clear", Function>[]} stores */
function compareCaches(stores) {
  // Keyv passes a set on only after it has serialized the value, so a read must let it go first.
  const afterSets = () => new Promise(setImmediate);
  return compare(stores, {
    writes: {
      set: (cache, key, n) => cache.set(key, { n }, [undefined, HOUR, CENTURIES][n % 3]),
      setLarge: (cache, key, n) => cache.set(key, `${n}`.padEnd(20_000)),
      delete: (cache, key) => cache.delete(key),
      deleteMany: (cache, key) => cache.delete([key, "a"]),
    },
    reads: {
      get: (cache, key) => afterSets().then(() => cache.get(key)),
      getMany: (cache) => afterSets().then(() => cache.getMany(KEYS)),
      has: (cache, key) => afterSets().then(() => cache.has(key)),
    },
    alone: { clear: (cache) => cache.clear() },
  });
}

test("express-session", ({ name }) => {
  /** @param {session.Store} store @param {keyof session.Store} method @param {unknown[]} args */
  const call = (store, method, ...args) => promisify(/** @type {Function} */ (store[method])).call(store, ...args);
  const now = Date.now();
  /** A touch does not store its cookie, so each session keeps the same one. @param {string} id */
  const cookieOf = (id) => [{}, { expires: new Date(now + HOUR) }, { expires: new Date(now + CENTURIES) }][KEYS.indexOf(id) % 3];
  return compare([new SessionStore(db, { prefix: `memory/${name}` }), new session.MemoryStore()], {
    writes: {
      set: (store, id, n) => call(store, "set", id, { cookie: cookieOf(id), n }),
      touch: (store, id) => call(store, "touch", id, { cookie: cookieOf(id) }),
      destroy: (store, id) => call(store, "destroy", id),
    },
    reads: {
      get: async (store, id) => (await call(store, "get", id)) ?? null,
      load: (store, id) => call(store, "load", id),
      length: (store) => call(store, "length"),
      all: async (store) =>
        Object.values(await call(store, "all"))
          .map(({ n }) => n)
          .sort(),
    },
    alone: {
      clear: (store) => call(store, "clear"),
      save: async (store, id, n) => {
        const loaded = await call(store, "get", id);
        if (loaded) await call(store, "set", id, Object.assign(loaded, { n }));
      },
    },
  });
});

test("express-rate-limit", ({ name }) => {
  const stores = [new RateLimitStore(db, { prefix: `memory/${name}` }), new MemoryStore()];
  for (const store of stores) rateLimit({ store, windowMs: HOUR });
  /** @param {import("express-rate-limit").ClientRateLimitInfo | undefined} hits */
  const show = (hits) =>
    hits?.totalHits ? [hits.totalHits, Math.round((Number(hits.resetTime) - Date.now()) / HOUR)] : undefined;
  return compare(stores, {
    writes: { increment: (store, key) => store.increment(key).then(show), resetKey: (store, key) => store.resetKey(key) },
    reads: { get: (store, key) => store.get(key).then(show) },
    alone: { decrement: (store, key) => store.decrement(key), resetAll: (store) => store.resetAll() },
  });
});
