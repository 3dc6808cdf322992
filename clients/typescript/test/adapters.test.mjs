// Tests of the adapters with real nodes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { promisify } from "node:util";
import { Client } from "dynamo-kv";
import { RateLimitStore } from "dynamo-kv/express-rate-limit";
import { SessionStore } from "dynamo-kv/express-session";
import { KeyvStore } from "dynamo-kv/keyv";
import Keyv from "keyv";
import { addresses, patient } from "./nodes.mjs";

const db = new Client(addresses, patient);
const HOUR = 3_600_000;

/** Returns the rounded TTL of the first key with a prefix. @param {string} prefix */
async function hoursLeft(prefix) {
  const key = (await db.keys(prefix).next()).value;
  return Math.round(Number(await db.expiry(String(key)).get()) / HOUR);
}

/** Returns a function that calls a method of a new session store. @param {string} prefix */
function sessions(prefix) {
  const store = new SessionStore(db, { prefix });
  /** @param {keyof SessionStore} method @param {unknown[]} args */
  return (method, ...args) => promisify(/** @type {Function} */ (store[method])).call(store, ...args);
}

test("no save revives a session", async ({ name }) => {
  const call = sessions(name);
  const created = { cookie: {}, user: "ada" };
  await call("set", "id", created);
  const copies = [created, await call("get", "id"), await call("load", "id")];
  await call("destroy", "id");
  for (const copy of copies) {
    assert.equal(copy.user, "ada");
    await call("touch", "id", copy);
    await call("set", "id", copy);
    assert.deepEqual([await call("get", "id"), await call("length")], [null, 0]);
  }
});

test("a session expires with its cookie", async ({ name }) => {
  const call = sessions(name);
  await call("set", "id", { cookie: {} });
  assert.equal(await hoursLeft(name), 24);
  await call("touch", "id", { cookie: { expires: new Date(Date.now() + 48 * HOUR) } });
  assert.equal(await hoursLeft(name), 48);
  assert.deepEqual(await call("all"), [{ cookie: {} }]);
  await call("clear");
  assert.deepEqual(await call("all"), []);
});

test("a limit has a fixed window", async ({ name }) => {
  const store = new RateLimitStore(db, { prefix: name });
  await db.counter(`${name}k`).add(); // a first hit that has failed halfway
  for (const hits of [2, 3]) {
    store.init({ windowMs: hits * HOUR });
    const { totalHits, resetTime } = await store.increment("k");
    assert.deepEqual([totalHits, Math.round((resetTime.getTime() - Date.now()) / HOUR), await hoursLeft(name)], [hits, 2, 2]);
  }
  await store.decrement("k");
  assert.equal((await store.get("k"))?.totalHits, 2);
  await store.resetKey("k");
  await store.decrement("k");
  await store.increment("k");
  assert.equal((await store.get("k"))?.totalHits, 1);
  await store.resetAll();
  assert.equal(await store.get("k"), undefined);
});

test("a hit without an answer is not repeated", async () => {
  const store = new RateLimitStore(new Client(addresses, patient), { prefix: "lose-" }); // the proxy loses the answer
  assert.equal((await store.increment("hit.")).totalHits, 1);
});

test("Keyv clears only its namespace", async ({ name }) => {
  const [a, b] = ["a", "a/b"].map((namespace) => new Keyv(new KeyvStore(db, { prefix: name }), { namespace }));
  await Promise.all([a.set("k", 1), b.set("k", { n: 2 }, HOUR)]);
  await a.clear();
  assert.deepEqual([await a.get("k"), await b.getMany(["k", "x"]), await hoursLeft(name)], [undefined, [{ n: 2 }, undefined], 1]);
  assert.deepEqual([await b.delete("k"), await b.delete("k")], [true, false]);
});
