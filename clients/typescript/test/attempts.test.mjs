// Tests of what keeps earlier writes from coming back, with a fetch that imitates nodes.

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { Client, toBytes } from "dynamo-kv";
import { patient } from "./nodes.mjs";

/** @typedef {{ host: string, headers: Headers, items: Record<string, unknown>[], time: number, beginBy: number }} Received */
/** @typedef {[number, unknown] | (() => Promise<[number, unknown]>)} Answer A status and a body. */

/** @param {string} code */
const failure = (code, outcome = "not_written") => ({ error: { code, outcome, message: code } });

/** @type {Record<string, [number, unknown]>} */
const { OK, UNKNOWN, FORBIDDEN, REFUSAL } = {
  OK: [200, { value: 1 }],
  UNKNOWN: [503, failure("quorum", "unknown")],
  FORBIDDEN: [403, failure("forbidden")],
  REFUSAL: [400, failure("invalid_request")],
};

/** @param {unknown[]} results @returns {Answer} */
const batchOf = (...results) => [200, { results }];

/** Gives the answers in order, and then OK. The receipt for the nth request is rn. @param {Answer[]} answers */
function serve(...answers) {
  /** @type {Received[]} */
  const received = [];
  const node = { aheadMs: 0, isOld: false };
  /** @type {typeof globalThis.fetch} */
  const fetch = async (url, init) => {
    const headers = new Headers(init?.headers);
    const items = String(init?.body).startsWith('{"requests"') ? JSON.parse(String(init?.body)).requests : [];
    const time = Date.now() + node.aheadMs;
    const count = received.push({
      host: new URL(String(url)).hostname,
      headers,
      items,
      time,
      beginBy: Number(headers.get("Dynamo-Begin-By")),
    });
    const answer = answers.shift() ?? OK;
    const [status, body] = typeof answer === "function" ? await answer() : answer;
    const response = Response.json(body, { status, headers: { "Dynamo-Request-Id": "id", ETag: "7" } });
    if (node.isOld) return response;
    response.headers.set("Dynamo-Clock", String(time));
    response.headers.set("Dynamo-Receipt", `r${count}`);
    return response;
  };
  /** @param {string} name */
  const sent = (name) => received.map(({ headers }) => headers.get(name));
  return { db: new Client("a.invalid,b.invalid", { ...patient, fetch, shuffle: false }), node, received, sent, answers };
}

/** Returns a signal that is aborted when the node has got a request. @param {Answer[]} answers */
function abortNext(answers) {
  const controller = new AbortController();
  answers.push(async () => {
    controller.abort();
    throw controller.signal.reason;
  });
  return controller.signal;
}

test("the number grows only after an unknown outcome", async () => {
  const { db, sent } = serve([503, failure("quorum")], UNKNOWN, [503, failure("overloaded")]);
  await db.put("k", "v");
  assert.deepEqual(sent("Dynamo-Attempt"), ["1", "1", "2", "2"]);
});

test("each attempt at a guarded write has its own ID, so that the node recognizes a browser's repeat", async () => {
  const { db, sent } = serve(OK, [503, failure("no_majority")]);
  await db.get("k");
  await db.guarded("k").add();
  const [read, ...writes] = sent("Dynamo-Request-Id");
  assert.equal(read, null);
  assert.equal(new Set(writes.filter((id) => id?.startsWith("once-"))).size, 2);
});

test("a write fails after the last number", async (t) => {
  const setTimer = setTimeout;
  t.mock.method(
    globalThis,
    "setTimeout",
    (/** @type {Function} */ run, /** @type {number} */ ms, /** @type {unknown} */ argument) =>
      setTimer(run, ms <= 1000 ? 0 : ms, argument),
  );
  const { db, sent } = serve(...Array(255).fill(UNKNOWN));
  await assert.rejects(db.put("k", "v"), { code: "quorum", mayBeStored: true });
  assert.equal(sent("Dynamo-Attempt").at(-1), "255");
});

test("each kind of write passes on the receipt of its key", async () => {
  const { db, sent } = serve();
  await Promise.all([db.put("k", "v"), db.set(toBytes("k")).add("m"), db.expiry("k").set(60), db.session().delete("k")]);
  await Promise.all([db.collection("k").put("k", "v"), db.collection("k").map("k").delete()]);
  await db.put("other", "v");
  assert.deepEqual(sent("Dynamo-Receipts"), [null, "r1", "r2", "r3", null, "r5", null]);
});

test("reads, increments and guarded keys take no part", async () => {
  const { db, sent } = serve();
  await db.put("k", "v");
  await Promise.all([db.get("k"), db.counter("k").add(), db.guarded("k").put("v")]);
  await db.delete("k");
  assert.deepEqual(sent("Dynamo-Attempt"), ["1", null, null, null, "1"]);
  assert.deepEqual(sent("Dynamo-Receipts"), [null, null, null, null, "r1"]);
});

test("the next write names only the failed writes that may be stored", async () => {
  const { db, sent } = serve(OK, UNKNOWN, FORBIDDEN, FORBIDDEN, UNKNOWN);
  await Promise.allSettled([db.put("k", "v"), db.put("k", "v"), db.put("k", "v"), db.delete("k"), db.delete("k")]);
  const failed = sent("Idempotency-Key")[1];
  assert.match(String(failed), /^[0-9a-f]{32}$/);
  assert.deepEqual(sent("Dynamo-Receipts").slice(3), [...Array(3).fill(`r1,${failed}`), "r6"]);
});

test("an own ID is neither numbered nor named, and shares no batch with numbered writes", async () => {
  const { db, sent } = serve(UNKNOWN, FORBIDDEN);
  await assert.rejects(db.put("k", "v", { idempotencyKey: "mine" }));
  await Promise.all([db.delete("k"), db.put("other", "v", { idempotencyKey: "mine" })]);
  assert.deepEqual(sent("Dynamo-Attempt"), ["0", "0", "1", "0"]);
  assert.deepEqual(sent("Dynamo-Receipts"), Array(4).fill(null));
});

test("the node corrects the clock of the client", async () => {
  for (const aheadMs of [3_600_000, -3_600_000]) {
    const { db, node, received, answers } = serve();
    node.aheadMs = aheadMs;
    if (aheadMs > 0) answers.push([504, failure("timeout")]);
    await Promise.all([db.put("k", "v"), db.put("k", "v")]);
    for (const { host, time, beginBy } of received.slice(1)) assert.ok(host === "a.invalid" && Math.abs(beginBy - time) < 60_000);
  }
});

test("only an old node gets a refused batch again without receipts", async () => {
  const { db, node, received, sent } = serve(OK, REFUSAL, batchOf({}, {}), REFUSAL);
  await db.put("k", "v");
  node.isOld = true;
  await db.deleteMany(["k", "other"]);
  node.isOld = false;
  await db.deleteMany(["k", "other"]);
  const receipts = received.slice(1, 4).map(({ items }) => items[0].receipts);
  assert.deepEqual(receipts, [["r1"], undefined, ["r1"]]);
  assert.deepEqual(sent("Dynamo-Receipts").slice(4), ["r1", null]);
});

test("the memory is bounded", async () => {
  const { db, sent, answers } = serve();
  await db.put("forgotten", "v");
  for (const key of ["filler", "kept"]) {
    await db.put(key, "v");
    answers.push(...Array(4).fill(batchOf(...Array(250).fill({ receipt: "r".repeat(2500) }))));
    await db.deleteMany(Array.from({ length: 1000 }, (_, i) => `${key}${i}`));
  }
  await db.delete("forgotten");
  await db.delete("kept");
  assert.deepEqual(sent("Dynamo-Receipts").slice(-2), [null, "r7"]);
});

test("a key keeps its latest 32 receipts", async () => {
  const { db, sent, answers } = serve();
  const receipts = Array.from({ length: 40 }, (_, i) => `r${i}`);
  answers.push(batchOf(...receipts.map((receipt) => ({ receipt }))));
  await db.deleteMany(receipts.map(() => "k"));
  await db.delete("k");
  assert.equal(sent("Dynamo-Receipts")[1], receipts.slice(-32).join());
});

// Each of these waits for a second.
describe("after an attempt without an answer", { concurrency: true }, () => {
  /** @type {Record<string, Answer>} */
  const unanswered = {
    "a broken connection": () => Promise.reject(new Error("reset")),
    "the error of a proxy": [502, "proxy"],
    "a node that stops": [503, failure("stopped", "unknown")],
  };
  for (const [name, answer] of Object.entries(unanswered)) {
    test(`the retry waits after ${name}`, async () => {
      const { db, received } = serve(answer);
      await db.put("k", "v");
      assert.ok(received[1].time > received[0].beginBy);
    });
  }

  test("a write waits for an aborted one and names it, and other keys do not wait", async () => {
    const { db, received, sent, answers } = serve();
    await assert.rejects(db.putMany({ k: "v", l: "v" }, { signal: abortNext(answers) }), { code: "aborted" });
    await Promise.all([db.delete("k"), db.get("other")]);
    const [put, ...later] = received;
    assert.equal(later.length, 2);
    const index = sent("Dynamo-Receipts").indexOf(String(put.items[0].idempotency_key));
    assert.ok(received[index].time > put.beginBy);
  });

  test("a write that cannot wait is not sent", async () => {
    const { db, received, answers } = serve();
    await assert.rejects(db.set("k").add("m", { signal: abortNext(answers) }), { code: "aborted" });
    const [outcome] = await Promise.allSettled([db.delete("k", { timeoutMs: 10 })]);
    if (received[1])
      assert.ok(received[1].time > received[0].beginBy); // this process has stood still
    else assert.ok(outcome.status === "rejected" && outcome.reason.code === "timeout" && !outcome.reason.mayBeStored);
  });

  test("a batch keeps the outcome of each key", async () => {
    const { db, received, sent } = serve(
      batchOf({ receipt: "a" }, failure("stopped", "unknown"), failure("quorum"), failure("forbidden")),
      batchOf(failure("forbidden"), { receipt: "c" }),
      batchOf({}, {}, {}, {}),
    );
    await Promise.allSettled([..."abcd"].map((key) => db.put(key, "v")));
    await db.deleteMany([..."abcd"]);
    const [put, retry, removal] = received;
    assert.deepEqual(sent("Dynamo-Attempt"), ["1", "2", "1"]);
    assert.ok(retry.time > put.beginBy);
    const receipts = removal.items.map((item) => item.receipts);
    assert.deepEqual(receipts, [["a"], [put.items[1].idempotency_key], ["c"], undefined]);
  });
});

test("a write that leaves a refused batch keeps its number", async () => {
  const { db, sent } = serve(UNKNOWN, [413, "proxy"]);
  await db.putMany({ a: "v", b: "v" });
  assert.deepEqual(sent("Dynamo-Attempt"), ["1", "2", "2", "2"]);
});
