// Tests of batches, locks and waiting with real nodes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, toBytes } from "dynamo-kv";
import { addresses, patient } from "./nodes.mjs";

const db = new Client(addresses, patient);
const ttlMs = 3_600_000;

test("a batch preserves all bytes", async () => {
  const values = ["", '\ufeff\0é😀"', "\udcff", Uint8Array.of(), Uint8Array.of(0, 255)];
  const keys = ["..", "bytes/😀'", "bytes/\udcff", "bytes/ +", Uint8Array.of(254)];
  for (const store of [db, db.collection("bytes")]) {
    await Promise.all(keys.map((key, i) => store.put(key, values[i], { overwrite: true })));
    const together = await Promise.all(keys.map((key) => store.get(key)));
    for (const [i, key] of keys.entries()) {
      assert.deepEqual(together[i].value, toBytes(values[i]));
      assert.deepEqual((await store.get(key)).value, toBytes(values[i]));
    }
  }
});

test("a put takes its value at the time of the call", async ({ name }) => {
  const buffer = Buffer.from("old");
  const putting = db.put(name, buffer);
  buffer.write("new");
  await putting;
  assert.equal((await db.get(name)).text, "old");
});

test("the context of a missing key in a batch covers nothing", async ({ name }) => {
  const [read] = await db.getMany([name, "other"]);
  await db.put(name, "new");
  await db.delete(name, read);
  assert.equal((await db.get(name)).text, "new");
});

test("waiters of one client need two requests each", async ({ name }) => {
  let requests = 0;
  const counting = new Client(addresses, { ...patient, onRequest: () => requests++ });
  await Promise.all(Array.from({ length: 40 }, () => counting.withLock(name, () => {}, { ttlMs })));
  assert.ok(requests < 120, `${requests} requests`); // 80, and the retries of a busy machine
});

test("a lost lock does not block the queue", async ({ name }) => {
  const lost = await db.lock(name, { ttlMs: 1000 });
  await db.guarded(name).delete();
  await db.withLock(name, () => assert.rejects(lost.release(), { name: "LockLostError" }), { ttlMs });
});

test("a wait ends without a change", async ({ name }) => {
  assert.equal(await db.waitFor(name, ({ value }) => value, { waitMs: 50 }), undefined);
  assert.equal(await db.guarded(name).waitFor(({ value }) => value, { waitMs: 50 }), undefined);
});

test("a healthy cluster answers a ping", () => assert.doesNotReject(db.ping({ guarded: true })));

test("guarded increments get different numbers", async ({ name }) => {
  const key = db.guarded(name);
  await assert.rejects(key.add(1, { ifExists: true }), { name: "ConditionFailedError" });
  const [, first, second, read] = await Promise.all([key.put("40"), key.add(), key.add(), key.get()]);
  assert.deepEqual([[first, second].sort(), read.text], [[41, 42], "42"]);
});

test("calls and handles copy their keys and selectors", async ({ name }) => {
  const rows = db.collection(name);
  await rows.put("b", "stays");
  const key = Buffer.from("a");
  const counter = rows.counter(key);
  const range = rows.range({ prefix: key });
  const updating = rows.update(key, () => "1");
  key.write("b");
  await updating;
  assert.deepEqual([await counter.add(), (await rows.get("b")).texts], [2, ["stays"]]);
  assert.equal((await range.next()).value?.key, "a");
});

test("an update keeps the expiry of the newest sibling", async ({ name }) => {
  const hoursLeft = async () => Math.round(((await db.expiry(name).get()) ?? 0) / ttlMs);
  await db.put(name, "a", { ttlMs });
  await db.put(name, "b", { ttlMs: 2 * ttlMs });
  await Promise.all([db.update(name, () => "c"), db.get("in the same batch")]);
  assert.equal(await hoursLeft(), 2);
  for (const { options, hours } of [
    { options: {}, hours: 2 },
    { options: { ttlMs }, hours: 1 },
    { options: { keepTtl: false }, hours: 0 },
  ]) {
    await db.update(name, () => "d", options);
    assert.equal(await hoursLeft(), hours);
  }
});

test("an idempotency key drops only a repeat", async ({ name }) => {
  const idempotencyKey = "request";
  for (const value of ["new", "paid", "new"]) await db.put(name, value, { overwrite: true, idempotencyKey });
  assert.deepEqual((await db.get(name)).texts, ["paid"]);
  await assert.rejects(Reflect.apply(db.update, db, [name, () => "v", { idempotencyKey }]), TypeError);
});

test("a row keeps its members and fields in JSON", async ({ name }) => {
  const rows = db.collection(name);
  await Promise.all([rows.set("a").add("tea"), rows.map("b").put("n", Uint8Array.of(7))]);
  const [set, map] = JSON.parse(JSON.stringify((await rows.page(2)).rows));
  assert.deepEqual([set.key, set.members, map.fields], ["a", ["tea"], { n: { 0: 7 } }]);
});

test("a number is exact, or an error", async ({ name }) => {
  const large = 2n ** 53n + 1n;
  const counter = db.counter(name);
  assert.equal(await counter.add(Number.MAX_SAFE_INTEGER), Number.MAX_SAFE_INTEGER);
  const inexact = { code: "inexact", message: /9007199254740993/ };
  await assert.rejects(counter.add(2), { ...inexact, mayBeStored: true });
  await assert.rejects(counter.get(), { ...inexact, mayBeStored: false });
  await assert.rejects(db.counter(`${name}/hit`).hit(ttlMs, large), inexact);
  await assert.rejects(db.map(`${name}/map`).add("n", -large), inexact);
  await assert.rejects(db.guarded(name).add(large), inexact);
  await assert.rejects(counter.add(Number(large)), RangeError);
  await assert.rejects(db.guarded(name).add(Number(large)), RangeError);
  assert.equal((await db.get(name)).text, String(large));
});

test("an empty selector deletes nothing", async ({ name }) => {
  const rows = db.collection(name);
  await rows.put("a", "v");
  for (const selection of [{}, { prefix: "" }, { from: "a", to: Uint8Array.of() }]) {
    await assert.rejects(rows.deleteRange(selection), { name: "InvalidRequestError", message: /deleteAll/ });
  }
  assert.equal(await rows.deleteAll(), 1);
});
