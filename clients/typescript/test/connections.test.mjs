// Tests of batches, queues, time limits and the choice of nodes, with servers that imitate nodes.

import assert from "node:assert/strict";
import { EventEmitter, on, once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Client } from "dynamo-kv";
import { patient } from "./nodes.mjs";

/** @typedef {{ method?: string, path: string, id?: unknown, items: Record<string, string>[] }} Received */
/** @typedef {{ status?: number, body?: unknown, headers?: Record<string, string> }} Answer */

/** @param {string} code */
const failure = (code, outcome = "not_written") => ({ error: { code, outcome, message: code } });

/** @param {Received} request */
const succeed = ({ items }) => ({ body: { results: items.map(() => ({})) } });

/**
 * @param {import("node:test").TestContext} t
 * @param {(request: Received) => Answer | undefined} answer returns nothing to stay silent
 */
async function serve(t, answer = succeed) {
  /** @type {Received[]} */
  const received = [];
  const connections = new Set();
  const server = createServer({ keepAliveTimeout: 0 }, async (request, response) => {
    const sent = await text(request).catch(() => "");
    const items = sent.startsWith('{"requests"') ? JSON.parse(sent).requests : [];
    const one = {
      method: request.method,
      path: String(request.url).split("?")[0],
      id: request.headers["idempotency-key"],
      items,
    };
    received.push(one);
    connections.add(request.socket);
    const reply = answer(one);
    if (reply)
      response.writeHead(reply.status ?? 200, reply.headers ?? { "Dynamo-Request-Id": "id" }).end(JSON.stringify(reply.body));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const address = `127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`;
  return { server, address, received, connections, db: new Client(address, patient) };
}

/** @param {Promise<unknown>[]} calls */
const outcomes = (calls) => Promise.all(calls.map((call) => call.then(() => "ok").catch((e) => `${e.code} ${e.mayBeStored}`)));

test("the calls of one turn share a batch if their options are equal", async (t) => {
  const { db, received } = await serve(t);
  const together = [db.get("a"), db.put("b", "v", { ttlMs: 5 }), db.session().delete("c")];
  const alone = [db.get("d", { r: 1 }), db.get("e", { timeoutMs: 50_000 }), db.collection("f").get("x")];
  const aborted = db.put("g", "v", { signal: AbortSignal.abort() });
  assert.deepEqual(await outcomes([aborted, ...together, ...alone]), ["aborted false", ...Array(6).fill("ok")]);
  const requests = received.map(({ path, items }) => [path, ...items.map(({ op }) => op)].join(" "));
  assert.deepEqual(requests.sort(), ["/v1/batch get put delete", "/v1/kv/d", "/v1/kv/e", "/v1/rows/f"]);
});

test("each call of a batch keeps its outcome and its ID", async (t) => {
  const rounds = [
    [{}, failure("timeout", "unknown"), failure("forbidden"), failure("quorum")],
    [failure("storage_full"), {}],
  ];
  const { db, received } = await serve(t, () => ({ body: { results: rounds.shift() } }));
  const calls = [db.put("a", "v"), db.put("b", "v"), db.delete("c"), db.get("d")];
  assert.deepEqual(await outcomes(calls), ["ok", "storage_full true", "forbidden false", "ok"]);
  assert.deepEqual(received[1].items, [received[0].items[1], received[0].items[3]]);
});

test("a get that does not fit is repeated alone", async (t) => {
  const { db } = await serve(t, ({ path }) => ({ body: path === "/v1/kv/b" ? 42 : { results: [{}, failure("too_large")] } }));
  assert.equal((await Promise.all([db.get("a"), db.get("b")]))[1].text, "42");
});

test("the calls of a refused batch are repeated alone", async (t) => {
  const statuses = [502, 413];
  const { db, received } = await serve(t, ({ path }) => ({ status: statuses.shift() ?? (path === "/v1/kv/a" ? 204 : 403) }));
  assert.deepEqual(await outcomes([db.put("a", "v"), db.put("b", "v"), db.get("c")]), ["ok", "http true", "http false"]);
  assert.equal(received.find(({ path }) => path === "/v1/kv/a")?.id, received[0].items[0].idempotency_key);
});

test("a call for many keys stops when all calls of a batch are refused", async (t) => {
  const { db, received } = await serve(t, () => ({ status: 400, body: failure("invalid_request") }));
  await assert.rejects(db.deleteMany(Array.from({ length: 600 }, (_, i) => String(i))), /600 of 600/);
  assert.equal(received.filter(({ path }) => path === "/v1/batch").length, 1);
});

test("many requests share few connections, and time in a moving queue does not count", async (t) => {
  const { address, connections, received } = await serve(t);
  t.mock.method(performance, "now", () => 1000 * received.length);
  const db = new Client(address, { ...patient, maxInFlight: 3 });
  await Promise.all(Array.from({ length: 200 }, () => db.counter("k").get()));
  assert.deepEqual([connections.size, received.length], [3, 200]);
});

test("a time limit or a signal ends the wait in the queue", async (t) => {
  const { address, server } = await serve(t, ({ path }) => (path === "/v1/kv/silent" ? undefined : { body: 1 }));
  const db = new Client(address, { ...patient, maxInFlight: 1 });
  const controller = new AbortController();
  const sent = db.put("silent", "v", { signal: controller.signal });
  await once(server, "request");
  const queued = db.put("k", "v", { signal: controller.signal });
  await assert.rejects(db.put("k", "v", { timeoutMs: 10 }), { code: "timeout", mayBeStored: false });
  controller.abort();
  assert.deepEqual(await outcomes([sent, queued, db.get("k")]), ["aborted true", "aborted false", "ok"]);
});

for (const [name, options] of Object.entries({ "node:http": patient, fetch: { ...patient, fetch } })) {
  test(`${name}: the time limit of a call ends its wait for a node`, async (t) => {
    const db = new Client((await serve(t, () => undefined)).address, { ...options, timeoutMs: Infinity });
    const limit = { timeoutMs: 10 };
    const calls = [db.get("k", limit), db.ping(limit), db.guarded("k").get(limit), db.collection("c").count(limit)];
    assert.deepEqual(await outcomes(calls), Array(4).fill("timeout false"));
  });

  test(`${name}: the answer of a stranger is no result`, async (t) => {
    const node = await serve(t, () => ({ body: 1 }));
    const answer = { status: 404, body: failure("not_found"), headers: { Location: `http://${node.address}/redirected` } };
    const stranger = await serve(t, () => answer);
    const connect = () => new Client([stranger.address, node.address], options);
    await assert.rejects(connect().get("k"), /not a node/);
    for (answer.status of [200, 303]) {
      assert.equal((await connect().get("k")).text, "1");
      assert.equal((await connect().collection("c").watch().next()).value?.type, "interrupted");
      await assert.rejects(connect().counter("k").add(), { code: "http", mayBeStored: true });
    }
    assert.ok(node.received.every(({ path }) => path === "/v1/kv/k"));
  });

  test(`${name}: a part of an answer is no result`, async (t) => {
    const broken = await serve(t, () => ({
      body: 1,
      headers: { "Dynamo-Request-Id": "id", "Content-Length": "2", Connection: "close" },
    }));
    const node = await serve(t, () => ({ body: 12 }));
    assert.equal((await new Client([broken.address, node.address], options).get("k")).text, "12");
  });

  test(`${name}: close ends a watch at a silent node`, async (t) => {
    const { address, server } = await serve(t, () => undefined);
    const db = new Client(address, options);
    const next = db.collection("c").watch().next();
    await once(server, "request");
    db.close();
    assert.ok((await next).done);
  });
}

test("after a failure, the waiters for a lock do not fail one after another", { timeout: 60_000 }, async (t) => {
  const answers = [{ status: 507, body: failure("storage_full") }];
  const { db, server } = await serve(t, () => answers.shift());
  const waiters = outcomes([db.lock("k"), db.lock("k"), db.lock("k")]);
  const responses = [];
  for await (const [, response] of on(server, "request")) if (responses.push(response) === 3) break;
  for (const response of responses.slice(1)) response.writeHead(403).end();
  assert.deepEqual(await waiters, ["storage_full false", "http false", "http false"]);
});

test("the client returns to a node that is back", async (t) => {
  const answer = { status: 503, body: 1 };
  const nodes = [await serve(t, () => answer), await serve(t, () => ({ body: 2 }))];
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const reports = new EventEmitter();
  const db = new Client([nodes[0].address, nodes[1].address], { ...patient, onRequest: ({ path }) => reports.emit(path) });
  await db.get("k");
  for (answer.status of [503, 200]) {
    now += 6000;
    await Promise.all([once(reports, "/health"), db.get("k")]);
    await setImmediate();
    assert.equal((await db.get("k")).text, answer.status === 200 ? "1" : "2");
  }
  assert.equal(nodes[0].received.map(({ path }) => path).join(), "/v1/kv/k,/health,/health,/v1/kv/k");
});

test("the hook gets each attempt, and its failure is logged", async (t) => {
  const statuses = [503, 204];
  const { address } = await serve(t, () => ({ status: statuses.shift() }));
  const logged = t.mock.method(console, "error", () => {});
  /** @type {string[]} */
  const reports = [];
  const db = new Client(address, {
    ...patient,
    onRequest({ method, node, path, status, requestId, error }) {
      reports.push(`${method} ${node}${path} ${status} ${requestId} ${Boolean(error)}`);
      throw new Error("of the hook");
    },
  });
  await db.put("k", "v");
  assert.deepEqual(reports, [`PUT ${address}/v1/kv/k 503 id true`, `PUT ${address}/v1/kv/k 204 id false`]);
  assert.equal(logged.mock.callCount(), 2);
});

test("each call refuses unknown options and further arguments", async (t) => {
  const { db, address, received } = await serve(t);
  const change = () => "v";
  /** @type {[object, Record<string, unknown[]>][]} */
  const calls = [
    [db, { get: ["k"], put: ["k", "v"], delete: ["k"], update: ["k", change], waitFor: ["k", change], ping: [] }],
    [db, { getMany: [["k"]], putMany: [{ k: "v" }], deleteMany: [["k"]], keys: [""], guardedKeys: [""], collections: [""] }],
    [db, { counter: ["k"], set: ["k"], map: ["k"], expiry: ["k"], collection: ["c"], guarded: ["k"], session: [] }],
    [db, { lock: ["k"], withLock: ["k", change] }],
    [db.collection("c"), { range: [], page: [1], count: [], deleteRange: [], deleteAll: [], watch: [] }],
    [db.guarded("k"), { get: [], put: ["v"], delete: [], update: [change], waitFor: [change] }],
    [db.counter("k"), { add: [1], get: [], delete: [] }],
    [db.set("k"), { add: ["m"], remove: ["m"], get: [] }],
    [db.map("k"), { put: ["f", "v"], update: [{ f: "v" }], add: ["f", 1], remove: ["f"], get: [], texts: [] }],
    [db.expiry("k"), { get: [], set: [1], remove: [] }],
  ];
  for (const [target, methods] of calls) {
    for (const [method, args] of Object.entries(methods)) {
      for (const slip of [[{ EX: 60 }], ["EX"], [["k"]], [{}, 60]]) {
        const call = async () => (await Reflect.get(target, method).call(target, ...args, ...slip))?.next?.();
        await assert.rejects(call, /^TypeError: .*(option|too many arguments)/, method);
      }
    }
  }
  assert.throws(() => Reflect.construct(Client, [address, { password: "x" }]), /option password/);
  await assert.rejects(Reflect.apply(db.putMany, db, [["key", "value"]]), /must be a pair/);
  assert.deepEqual(received, []);
});
