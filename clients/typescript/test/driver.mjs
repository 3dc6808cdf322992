// Executes the commands of test/clients/testdata/cases.txt, in Node.js or in a browser.

import { Client, toBytes } from "dynamo-kv";
import * as scenarios from "./scenarios.mjs";

const url = globalThis.process?.argv[2] ?? "commands";
const { addrs, ca, user, secret, stranger } = await (await fetch(url)).json();
const addresses = addrs.map((addr) => (ca ? `https://${addr}` : addr));
const locks = new Map();
let client;
let db;
let watched = "";

const character = (byte) => String.fromCharCode(byte < 128 ? byte : 0xdc00 + byte);
const decode = (word) => word.replace(/%(..)/g, (_, hex) => character(Number.parseInt(hex, 16)));
const text = (bytes) => (bytes ? Array.from(bytes, character).join("") : "missing");
const pair = ([name, value]) => `${name}=${text(value)}`;
const pairs = (map) => [...map].map(pair).sort().join();

async function all(items) {
  const list = [];
  for await (const item of items) list.push(item);
  return list;
}

async function watch(collection) {
  const rows = new Map();
  for await (const event of collection.watch()) {
    if (event.type === "reset") rows.clear();
    if (event.type === "row") rows.set(event.row.key, event.row.value);
    if (event.type === "deleted") rows.delete(event.key);
    if (event.type === "current") watched = pairs(rows);
  }
  watched = "ended";
}

const actions = {
  connect(seconds = 15) {
    client = new Client(addresses, { user, secret, timeoutMs: seconds * 1000, shuffle: false });
    db = client.session();
  },
  put: (key, value, ttl) => db.put(key, value, { overwrite: true, ttlMs: ttl && ttl * 1000 }),
  sibling: (key, value) => db.put(key, value),
  delete: (key) => db.delete(key),
  update: (key, value) => db.update(key, (old) => [...old.texts.sort(), value].join("+")),
  sadd: (key, ...members) => db.set(key).add(members),
  sremove: (key, member) => db.set(key).remove(member),
  mput: (key, field, value) => db.map(key).put(field, value),
  mremove: (key, field) => db.map(key).remove(field),
  expire: (key, ttl) => db.expiry(key).set(ttl * 1000),
  persist: (key) => db.expiry(key).remove(),
  rput: (key, row, value) => db.collection(key).put(row, value, { overwrite: true }),
  rdelete: (key, row) => db.collection(key).delete(row),
  watch: (key) => void watch(db.collection(key)),
  gappend: (key, value) => db.guarded(key).update((old) => old.text + value),
  gdelete: (key) => db.guarded(key).delete(),
  trylock: (key) => db.withLock(key, (lock) => lock.check(), { waitMs: 0 }),
  unlock: (key) => locks.get(key).release(),
  close: () => client.close(),
  consume: (key, value) => scenarios.consume(db, key, value),
  slip: (key) => db.put(key, "x", { ifVersion: 0n }),
  stranger: (key) => new Client(stranger, { timeoutMs: 1000 }).put(key, "x"),
  crowd: (key, n) => scenarios.crowd(db, key, Number(n)),
  interrupt: (key) => scenarios.interrupt(db, key),
};

const questions = {
  get: async (key) => (await db.get(key)).siblings.map(text).sort().join() || "missing",
  latest: async (key) => (await db.get(key)).text,
  async large(key, size) {
    await db.put(key, new Uint8Array(Number(size)), { overwrite: true });
    return (await db.get(key)).value.length;
  },
  async fill(prefix, length, size) {
    const values = new Map(Array.from({ length }, (_, i) => [prefix + i, new Uint8Array(Number(size))]));
    await db.putMany(values, { overwrite: true });
    const results = await db.getMany(values.keys());
    await db.deleteMany(values.keys());
    return results.reduce((sum, result) => sum + result.value.length, 0);
  },
  keys: (prefix) => all(db.keys(prefix)),
  add: (key, n) => db.counter(key).add(Number(n)),
  count: (key, r = 2) => db.counter(key).get({ r: Number(r) }),
  members: async (key) => [...(await db.set(key).get())].sort(),
  madd: (key, field, n) => db.map(key).add(field, Number(n)),
  fields: async (key) => pairs(await db.map(key).get()),
  ttl: async (key) => Math.floor(((await db.expiry(key).get()) ?? 0) / 1000),
  range: async (key, from, n) =>
    (await all(db.collection(key).range({ from, limit: Number(n) }))).map((r) => pair([r.key, r.value])),
  watched: () => watched,
  async gget(key) {
    const { value, version } = await db.guarded(key).get();
    return `${text(value)} ${version}`;
  },
  cas: (key, value, version) => db.guarded(key).put(value, { ifVersion: BigInt(version) }),
  lock: async (key, ttl) => locks.set(key, await db.lock(key, { ttlMs: ttl * 1000 })).get(key).token,
  lost: (key) => locks.get(key).signal.aborted,
  gkeys: (prefix) => all(db.guardedKeys(prefix)),
  collections: async (prefix) => (await all(db.collections(prefix))).sort(),
  pages: (key, n) => scenarios.pages(db.collection(key), Number(n)),
  rcount: (key, from) => db.collection(key).count({ from }),
  rclear: (key, from) => db.collection(key).deleteRange({ from }),
  rdrop: (key) => db.collection(key).deleteAll(),
  wait: (key, value) => scenarios.wait(db, key, value),
  gwait: (key, value) => scenarios.waitGuarded(db.guarded(key), value),
  flood: (key, n) => scenarios.flood(db, key, Number(n)),
};

for (let answer = "ready"; ;) {
  const command = await (await fetch(url, { method: "POST", body: toBytes(answer) })).text();
  if (!command) break;
  const [op, ...args] = command.split(" ").map(decode);
  try {
    const result = await (actions[op] ?? questions[op])(...args);
    answer = op in actions ? "ok" : String(result);
  } catch (error) {
    answer = `${error.name.replace(/Error$/, "")} ${error.mayBeStored ? "unknown" : "not_written"} # ${error.message}`;
  }
}
