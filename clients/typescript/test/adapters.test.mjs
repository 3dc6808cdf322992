// Tests of the adapters with real nodes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { promisify } from "node:util";
import { Client } from "dynamo-kv";
import { RateLimitStore } from "dynamo-kv/express-rate-limit";
import { SessionStore } from "dynamo-kv/express-session";
import { Keyv6Store, KeyvStore } from "dynamo-kv/keyv";
import Keyv from "keyv";
import Keyv6 from "keyv6";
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
  assert.deepEqual(await call("length"), 1);
  await call("clear");
  assert.deepEqual(await call("all"), []);
});

/** Returns the map of the only session with a prefix. @param {string} prefix */
async function mapOfSession(prefix) {
  return db.map(String((await db.keys(prefix).next()).value));
}

for (const logout of ["destroy", "clear"]) {
  test(`a second copy of the login does not undo ${logout}`, async ({ name }) => {
    const call = sessions(name);
    await call("set", "id", { cookie: { expires: new Date(Date.now() + 48 * HOUR) }, user: "ada" });
    const map = await mapOfSession(name);
    const login = await map.texts();
    await (logout === "clear" ? call("clear") : call("destroy", "id"));
    assert.deepEqual([await map.texts(), await hoursLeft(name)], [{ ended: "" }, 48]);
    await map.update(login); // as from a node that was cut off
    assert.equal(await call("get", "id"), null);
    await call("set", "id", { cookie: {}, user: "bob" });
    assert.equal((await call("get", "id")).user, "bob");
  });
}

test("a session of release 0.6 is valid, also under a destroyed ID", async ({ name }) => {
  const call = sessions(name);
  await call("destroy", "id");
  await (await mapOfSession(name)).update({ created: "", data: '{"user":"ada"}' });
  assert.deepEqual(await call("get", "id"), { user: "ada" });
  await call("destroy", "id");
  assert.equal(await call("get", "id"), null);
});

test("a save with an old cookie keeps an active session", async ({ name }) => {
  const call = sessions(name);
  await call("set", "id", { cookie: {} });
  const loaded = await call("get", "id");
  loaded.cookie = { originalMaxAge: 2 * HOUR, expires: new Date(Date.now() - HOUR) }; // as after three hours of touches
  for (const session of [loaded, { ...loaded }]) {
    await call("set", "id", session);
    assert.equal(await hoursLeft(name), 2);
  }
});

test("a handle can only destroy", async ({ name }) => {
  const call = sessions(name);
  await call("set", "secret", { cookie: {} });
  const [listed] = await call("all");
  assert.doesNotMatch(JSON.stringify(listed), /secret/);
  await assert.rejects(call("set", listed.id, listed), TypeError);
  assert.equal(await call("get", listed.id), null);
  await call("destroy", listed.id);
  assert.equal(await call("get", "secret"), null);
});

test("hits at all nodes get different counts, with one request each", async ({ name }) => {
  let requests = 0;
  /** @param {import("dynamo-kv").RequestReport} report */
  const onRequest = ({ path, error }) => path !== "/health" && !error && requests++;
  const stores = addresses
    .split(",")
    .map((address) => new RateLimitStore(new Client(address, { ...patient, onRequest }), { prefix: name }));
  const hits = await Promise.all(Array.from({ length: 30 }, (_, i) => stores[i % stores.length].increment("k")));
  assert.deepEqual([new Set(hits.map((hit) => hit.totalHits)).size, requests], [30, 30]);
});

test("a value that is too large removes the old one", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const cache = new Keyv(new KeyvStore(db, { prefix: t.name }), { throwOnErrors: true });
  for (const mebibytes of [1, 20]) {
    await cache.set("k", "old");
    assert.deepEqual([await cache.set("k", "x".repeat(mebibytes << 20)), await cache.get("k")], [false, undefined]);
  }
  assert.equal(warn.mock.callCount(), 2);
});

test("the hash of a long key is another key", async ({ name }) => {
  const store = new RateLimitStore(db, { prefix: name });
  store.init({ windowMs: Infinity });
  await store.increment("k".repeat(3000));
  const hashed = String((await db.keys(name).next()).value).slice(name.length);
  assert.equal((await store.increment(hashed)).totalHits, 1);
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

test("Keyv 6 clears only its namespace", async ({ name }) => {
  const [a, b, c] = [undefined, "a", "a/b"].map((namespace) => new Keyv6(new Keyv6Store(db, { prefix: name }), { namespace }));
  await Promise.all([a.set("k", 0), b.set("k".repeat(3000), 1), c.set("k", { n: 2 }, HOUR)]);
  await Promise.all([a.clear(), b.clear()]);
  assert.deepEqual([await a.get("k"), await b.get("k".repeat(3000))], [undefined, undefined]);
  assert.deepEqual([await c.getMany(["k", "x"]), await hoursLeft(name)], [[{ n: 2 }, undefined], 1]);
  assert.deepEqual(await c.deleteMany(["k", "x"]), [true, false]);
});

test("Keyv logs no key", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  await new KeyvStore(db, { prefix: t.name }).set("session-id", "x".repeat(2 << 20));
  assert.match(String(warn.mock.calls[0].arguments), /^(?!.*session-id).*not cached/);
});

test("sessions and limits log nothing, and the error of a session lacks its ID", async (t) => {
  const logs = /** @type {const} */ (["log", "warn", "error"]).map((level) => t.mock.method(console, level, () => {}));
  await new RateLimitStore(db, { prefix: `${t.name}/limit/` }).increment("session-id");
  const saving = sessions(t.name)("set", "session-id", { cookie: {}, large: "x".repeat(2 << 20) });
  await assert.rejects(saving, (error) => !String(error).includes("session-id"));
  assert.deepEqual(
    logs.flatMap((log) => log.mock.calls),
    [],
  );
});

test("a session store copies the session before set returns", async ({ name }) => {
  const call = sessions(name);
  const session = { cookie: {}, user: "ada" };
  const saving = call("set", "id", session);
  session.user = "bob";
  await saving;
  assert.equal((await call("get", "id")).user, "ada");
});
