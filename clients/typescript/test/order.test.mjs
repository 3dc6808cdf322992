// Tests of when calls are sent, with a node that answers on demand.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Client, toBytes } from "dynamo-kv";

function serve() {
  /** @type {{ line: string, seen: string | null, answer: () => void }[]} */
  const open = [];
  const reply = () => new Response('{"value":1}', { headers: { "Dynamo-Context": "c", ETag: '"1"' } });
  /** @type {typeof globalThis.fetch} */
  const fetch = async (url, init) => {
    const { pathname } = new URL(String(url));
    if (pathname === "/health") return reply();
    const line = `${init?.method} ${pathname.slice("/v1/".length)}`;
    const seen = new Headers(init?.headers).get("Dynamo-Seen");
    return new Promise((resolve) => open.push({ line, seen, answer: () => resolve(reply()) }));
  };
  /** Checks that exactly these requests are open, and answers them. @param {string[]} lines */
  async function answer(...lines) {
    for (let turn = 0; turn < 20; turn++) await setImmediate(); // the client needs a few turns, and no time
    const requests = open.splice(0);
    assert.deepEqual(requests.map(({ line }) => line).sort(), lines);
    for (const request of requests) request.answer();
    return requests;
  }
  return { db: new Client("db.invalid", { fetch, timeoutMs: 60_000, attemptTimeoutMs: 60_000 }), answer };
}

test("a call waits only for the earlier writes of its key", async () => {
  const { db, answer } = serve();
  const counter = db.counter(toBytes("k"));
  const calls = [
    db.putMany({ k: "1" }),
    counter.add(),
    counter.get(),
    counter.add(),
    db.delete("k"),
    db.get("k"),
    db.expiry("k").get(),
  ];
  const others = [db.map("other").get(), db.collection("k").get("k"), db.guarded("k").put(""), db.guarded("k", { db: 1 }).get()];
  await answer("GET maps/other", "GET rows/k", "PUT guarded/k", "PUT kv/k");
  await answer("GET guarded/k", "POST counters/k", "POST counters/k");
  await answer("DELETE kv/k", "GET counters/k");
  await answer("GET kv/k", "GET ttl/k");
  await Promise.all([...calls, ...others]);
});

test("a call that gives up is not sent, and lets no other one pass", async () => {
  const { db, answer } = serve();
  const session = db.session();
  const putting = session.put("k", "v");
  await assert.rejects(db.delete("k", { timeoutMs: 1 }), { code: "timeout", mayBeStored: false });
  await assert.rejects(db.deleteMany(["k", "k"], { signal: AbortSignal.abort() }), { name: "BatchError", code: "aborted" });
  const reading = session.get("k");
  await answer("PUT kv/k");
  const [read] = await answer("GET kv/k");
  assert.equal(read.seen, await putting);
  await reading;
});
