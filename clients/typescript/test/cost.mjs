// Prints the CPU time of requests in microseconds: cost.mjs get|put AT-ONCE dynamo-kv|redis ADDRESS COUNT.

import { Client } from "dynamo-kv";
import { Redis } from "ioredis";

const VALUE = "x".repeat(100);
const [op, atOnce, library, address, count] = process.argv.slice(2);
const db = library === "redis" ? new Redis(`redis://${address}/100`) : new Client(address);

/** @param {string} key */
async function request(key) {
  if (db instanceof Redis) return op === "get" ? db.get(key) : db.set(key, VALUE);
  return op === "get" ? (await db.get(key)).text : db.put(key, VALUE, { overwrite: true });
}

async function measure() {
  const began = process.cpuUsage();
  let left = Number(count);
  const work = async () => {
    while (left-- > 0) await request(`key/${left % 1000}`);
  };
  await Promise.all(Array.from({ length: Number(atOnce) }, work));
  const { user, system } = process.cpuUsage(began);
  return user + system;
}

await measure(); // warms up
console.log(String(await measure()));
if (db instanceof Redis) db.disconnect();
