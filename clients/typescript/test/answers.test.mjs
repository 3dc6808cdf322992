// Tests with answers that real nodes do not give on demand.

import assert from "node:assert/strict";
import { test } from "node:test";
import { promisify } from "node:util";
import { Client } from "dynamo-kv";
import { RateLimitStore } from "dynamo-kv/express-rate-limit";
import { SessionStore } from "dynamo-kv/express-session";
import { Keyv6Store, KeyvStore } from "dynamo-kv/keyv";
import Keyv from "keyv";
import Keyv6 from "keyv6";

const failure = (code, outcome = "not_written") => ({ error: { code, outcome, message: "" } });

let clusters = 0;

/** Returns a client that gets these statuses and bodies, and the requests that it has sent. */
function serve(...answers) {
  const sent = [];
  const fetch = async (url, init) => {
    const [status, body] = answers[sent.push({ url, ...init }) - 1];
    const headers = new Headers({ "Dynamo-Context": `c${sent.length}`, ETag: "7" });
    if (body === "expiring") headers.set("Dynamo-Expires", "2100-01-31T10:00:00Z");
    return new Response(`${JSON.stringify(body)}\n`, { status, headers });
  };
  const urlsWith = (text) => sent.map(({ url }) => url.includes(text));
  return { db: new Client(`db${++clusters}.invalid`, { fetch, timeoutMs: 60_000 }), sent, urlsWith };
}

test("a put keeps its ID and an unknown outcome", async () => {
  const { db, sent } = serve([502, "proxy"], [403, failure("forbidden")]);
  await assert.rejects(db.put("k", "v"), { name: "AccessError", mayBeStored: true });
  const [first, second] = sent.map(({ headers }) => headers.get("Idempotency-Key"));
  assert.ok(first && first === second);
});

test("an increment is retried only if it was not written", async () => {
  const probe = [200, ""];
  const { db, urlsWith } = serve(probe, [503, failure("quorum")], probe, [503, failure("quorum", "unknown")]);
  await assert.rejects(db.counter("k").add(), { name: "UnavailableError", mayBeStored: true });
  assert.deepEqual(urlsWith("/counters/"), [false, true, false, true]);
});

test("only lists for deletes confirm them", async () => {
  const { db, sent } = serve([200, {}], [200, {}], [200, {}]);
  await db.keys().next();
  await new RateLimitStore(db).resetAll();
  await new KeyvStore(db).clear();
  const confirmed = sent.map(({ headers }) => headers.get("Dynamo-Confirm-Deletes"));
  assert.deepEqual(confirmed, [null, "default", "default"]);
});

test("clearing a store fails with a later page of its list", async () => {
  const clearSessions = (db) => promisify(SessionStore.prototype.clear).call(new SessionStore(db));
  for (const clear of [(db) => new RateLimitStore(db).resetAll(), (db) => new KeyvStore(db).clear(), clearSessions]) {
    const { db } = serve([200, { keys: [], cursor: "x" }], [503, failure("quorum")], [403, failure("forbidden")]);
    await assert.rejects(clear(db), { name: "AccessError" }); // the last error ends the retries
  }
});

test("clearing sessions ends each listed one, whatever a read shows", async () => {
  const { db, sent } = serve([200, { keys: [{ key: "express/session/a" }] }], [404, failure("not_found")], [200, {}]);
  const store = new SessionStore(db);
  await promisify(store.clear.bind(store))();
  assert.equal(sent[0].headers.get("Dynamo-Confirm-Deletes"), "default");
  assert.equal(sent.at(-1).method, "POST");
});

test("a session sends the context of its write", async () => {
  const { db, sent } = serve([200, ""], [200, ""]);
  const session = db.session();
  await session.put("k", "v");
  await session.get("k");
  assert.equal(sent[1].headers.get("Dynamo-Seen"), "c1");
});

test("a batch retries only temporary failures", async () => {
  const results = [{}, failure("timeout", "unknown"), failure("too_large")];
  const { db, sent } = serve([200, { results }], [200, { results: [failure("storage_full")] }]);
  const { errors } = await db.putMany({ a: "1", b: "2", c: "3" }).catch((error) => error);
  assert.equal([...errors].map(([key, error]) => `${key} ${error.mayBeStored}`).join(), "b true,c false");
  const [first, second] = sent.map(({ body }) => JSON.parse(body).requests);
  assert.deepEqual(second, [first[1]]);
});

test("a range continues after an empty page", async () => {
  const { db, urlsWith } = serve([200, { rows: [], cursor: "x" }], [200, { rows: [{ row: "a" }] }]);
  assert.equal((await db.collection("c").range().next()).value.key, "a");
  assert.deepEqual(urlsWith("cursor=x"), [false, true]);
});

test("a watch drops its cursor at a reset", async () => {
  const reset = [200, { reset: true }];
  const { db, sent, urlsWith } = serve([200, { current: true, cursor: "x", owners: 3 }], reset, reset);
  for await (const _ of db.collection("c").watch()) if (sent.length === 3) break;
  assert.deepEqual(urlsWith("cursor=x"), [false, true, false]);
});

test("a watch leaves a node that is cut off", async () => {
  const cutOff = { listed: true, cursor: "x", owners: 1, cut_off: true };
  const { db, urlsWith } = serve([200, cutOff], [200, { progress: true, cursor: "y", owners: 2 }]);
  const watch = db.collection("c").watch();
  assert.deepEqual((await watch.next()).value, { type: "listed", cursor: "x", owners: 1, cutOff: true });
  assert.deepEqual((await watch.next()).value, { type: "progress", cursor: "y", owners: 2, cutOff: false });
  await watch.return();
  assert.deepEqual(urlsWith("cursor=x"), [false, true]);
});

test("bad arguments send nothing", async () => {
  const { db, sent } = serve();
  await assert.rejects(db.put("k", "v", { signal: AbortSignal.abort() }), { code: "aborted", mayBeStored: false });
  await assert.rejects(db.put("k", undefined), TypeError);
  await assert.rejects(db.put("k", "v", { ttl: 60 }), /use ttlMs/);
  assert.throws(() => db.counter(".."), { name: "InvalidRequestError" });
  assert.throws(() => new Client("db.invalid", { user: "ann", secret: "x" }), /only with TLS/);
  assert.deepEqual(sent, []);
});

test("a limiter reads the count after an unknown outcome", async () => {
  const { db, sent } = serve([200, ""], [503, failure("quorum", "unknown")], [200, { value: 3 }], [200, {}]);
  assert.equal((await new RateLimitStore(db).increment("k")).totalHits, 3);
  assert.equal(sent.map(({ method }) => method).join(), "GET,POST,GET,GET");
});

for (const [kind, update] of Object.entries({
  ordinary: (db, options) => db.update("k", () => "v", options),
  guarded: (db, options) => db.guarded("k").update(() => "v", options),
})) {
  const read = [200, "expiring"];
  const refusal = [400, failure("invalid_request")];

  test(`${kind} keys: an update keeps the expiry, and starts again if the key has expired`, async () => {
    const { db, urlsWith } = serve(read, refusal, [404, failure("not_found")], [200, ""]);
    await update(db);
    assert.deepEqual(urlsWith("expires=2100"), [false, true, false, false]);
  });

  test(`${kind} keys: an update reports other refusals`, async () => {
    await assert.rejects(update(serve(read, refusal, read, refusal).db), { name: "InvalidRequestError" });
  });

  test(`${kind} keys: an update can set or remove the expiry`, async () => {
    const { db, urlsWith } = serve(read, [200, ""], read, [200, ""]);
    await update(db, { ttlMs: 1000 });
    await update(db, { keepTtl: false });
    assert.deepEqual(urlsWith("expires"), [false, false, false, false]);
  });
}

test("a TTL or window below a millisecond is refused", async () => {
  const { db, sent } = serve();
  const limiter = new RateLimitStore(db);
  limiter.init({ windowMs: 0.5 });
  const calls = [
    db.put("k", "v", { ttlMs: 0.5 }),
    db.guarded("k").put("v", { ttlMs: 0.5 }),
    db.expiry("k").set(0.5),
    db.counter("k").hit(0.5),
    limiter.increment("k"),
    (async () => new SessionStore(db, { ttlMs: 0.5 }))(),
  ];
  await Promise.all(calls.map((call) => assert.rejects(call, /at least 1 millisecond/)));
  assert.deepEqual(sent, []);
});

test("two stores share a prefix only if the program names it", () => {
  const { db } = serve();
  for (const create of [
    (client, options) => new RateLimitStore(client, options),
    (client, options) => new SessionStore(client, options),
    (client, options) => new Keyv(new KeyvStore(client, options)),
  ]) {
    create(db);
    assert.throws(() => create(db), /own prefix/);
    assert.throws(() => create(db.session()), /own prefix/);
    create(db, { prefix: "shared/" });
    create(db, { prefix: "shared/" });
    create(serve().db);

    const fetch = () => assert.fail("a new store sends nothing");
    const [first, second] = ["a.invalid,b.invalid", "http://B.invalid:7171"].map((addresses) => new Client(addresses, { fetch }));
    create(first);
    assert.throws(() => create(second), /own prefix/);
    first.close();
    create(second);
  }
});

test("handles fail to encode as JSON", () => {
  const { db } = serve();
  const handles = ["counter", "set", "map", "expiry", "guarded", "collection"].map((kind) => db[kind]("k"));
  for (const handle of [db, db.session(), ...handles]) assert.throws(() => JSON.stringify({ handle }), /is a handle/);
});

test("a second Keyv 6 without a namespace is refused at each call", async () => {
  const { db, sent } = serve();
  new Keyv(new KeyvStore(db));
  new Keyv6(new Keyv6Store(db), { namespace: "products" });
  const second = new Keyv6(new Keyv6Store(db));
  await assert.rejects(second.get("k"), /own prefix/);
  await assert.rejects(second.clear(), /own prefix/);
  assert.deepEqual(sent, []);
});

test("namespaces keep Keyvs apart", () => {
  const { db } = serve();
  new Keyv(new KeyvStore(db)).namespace = "set later";
  new Keyv(new KeyvStore(db), { namespace: "set at once" });
  assert.doesNotThrow(() => new Keyv(new KeyvStore(db)));
});

test("updates, logins, logouts and rate limits work on fallbacks alone", async () => {
  const noOwner = [503, { error: { code: "quorum", acknowledged: 2, required: 2, message: "" } }];
  const { db, sent } = serve(noOwner, noOwner, [200, ""], noOwner, [200, {}], noOwner, [200, {}], noOwner);
  await assert.rejects(db.get("k"), { name: "UnavailableError", fallbacksOnly: true });
  await db.update("k", (old) => String(old.siblings.length));
  const sessions = new SessionStore(db);
  await promisify(sessions.set.bind(sessions))("id", { cookie: {} });
  await promisify(sessions.destroy.bind(sessions))("id");
  assert.equal(await new RateLimitStore(db).get("user"), undefined);
  assert.equal(sent.filter(({ method }) => method !== "GET").length, 3);
});
