// Calls the Redis storage of Nest's throttler from many callers.
// load_program_test.go describes the input and the output.

const { randomInt } = require("node:crypto");
const { createInterface } = require("node:readline");
const { ThrottlerStorageRedisService } = require("@nest-lab/throttler-storage-redis");
const { Redis } = require("ioredis");

/**
 * @typedef {object} Phase
 * @property {string[]} addrs
 * @property {number} callers
 * @property {string[]} keys
 * @property {number} limit
 * @property {number} windowSeconds
 * @property {number} millis
 */

/**
 * @param {Phase} phase
 * @param {Redis[]} clients
 */
async function run({ callers, keys, limit, windowSeconds, millis }, clients) {
  const zeros = () => keys.map(() => 0);
  const result = { calls: zeros(), passed: zeros(), errors: 0, lastError: "", slowestMillis: 0 };
  const ttl = windowSeconds * 1000;
  const end = performance.now() + millis;

  /** @param {Redis} client */
  async function callUntilEnd(client) {
    const storage = new ThrottlerStorageRedisService(client);
    do {
      const key = randomInt(keys.length);
      const began = performance.now();
      try {
        const { isBlocked } = await storage.increment(keys[key], ttl, limit, ttl, "default");
        result.calls[key]++;
        if (!isBlocked) result.passed[key]++;
        result.slowestMillis = Math.max(result.slowestMillis, performance.now() - began);
      } catch (error) {
        result.errors++;
        result.lastError = String(error);
      }
    } while (performance.now() < end);
  }

  const clientOfEach = Array.from({ length: callers }, (_, i) => clients[i % clients.length]);
  await Promise.all(clientOfEach.map(callUntilEnd));
  return result;
}

async function main() {
  for await (const line of createInterface({ input: process.stdin })) {
    /** @type {Phase} */
    const phase = JSON.parse(line);
    const clients = phase.addrs.map((addr) => new Redis(`redis://${addr}`));
    await Promise.all(clients.map((client) => client.ping()));
    console.log(JSON.stringify("started"));
    console.log(JSON.stringify(await run(phase, clients)));
    await Promise.all(clients.map((client) => client.quit()));
    console.log(JSON.stringify("closed"));
  }
}

main();
