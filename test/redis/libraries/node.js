// Runs rate limiters, semaphores, Keyv and socket.io. The arguments are the URLs of the nodes.

const assert = require("node:assert/strict");
const { once } = require("node:events");
const { createServer } = require("node:http");
const { createKeyv } = require("@keyv/redis");
const { ThrottlerStorageRedisService } = require("@nest-lab/throttler-storage-redis");
const { createAdapter } = require("@socket.io/redis-adapter");
const { Ratelimit } = require("@upstash/ratelimit");
const RateLimiter = require("async-ratelimiter");
const Bottleneck = require("bottleneck").default;
const { Redis } = require("ioredis");
const { Mutex, Semaphore } = require("redis-semaphore");
const { Server } = require("socket.io");
const { io } = require("socket.io-client");

const NODES = process.argv.slice(2);
const LIMIT = 7;
const REQUESTS = 30;
const HOUR = 3_600_000;

const connectAll = () => NODES.map((node) => new Redis(node));

/**
 * Sends concurrent requests through all nodes, of which exactly LIMIT must pass.
 * @param {string} name
 * @param {(db: Redis) => Promise<boolean>} allows
 */
async function checkLimit(name, allows) {
  const nodes = connectAll();
  const requests = Array.from({ length: REQUESTS }, (_, i) => allows(nodes[i % nodes.length]));
  const passed = (await Promise.all(requests)).filter(Boolean).length;
  assert.equal(passed, LIMIT, `${name} lets ${passed} requests pass`);
}

/**
 * Upstash's own client speaks HTTP, so its limiter gets the two methods that it calls.
 * @param {Redis} db
 */
async function askUpstash(db) {
  /** Redis refuses a flag of Upstash's scripts. @param {string} script */
  const adapt = (script) =>
    process.env.WITH_REDIS ? script.replace("flags=allow-key-locking", "") : script;
  /** @type {(command: string) => (script: string, keys: string[], args: string[]) => unknown} */
  const method = (command) => (script, keys, args) =>
    db.call(command, adapt(script), keys.length, ...keys, ...args);
  /** @type {object} */
  const client = { eval: method("eval"), evalsha: method("evalsha") };
  const redis = /** @type {import("@upstash/ratelimit").RatelimitConfig["redis"]} */ (client);
  const limiter = Ratelimit.slidingWindow(LIMIT, "10000 d"); // no window ends during the test
  return (await new Ratelimit({ redis, limiter, timeout: 0 }).limit("ann")).success;
}

async function useLimiters() {
  await checkLimit("Upstash", askUpstash);
  await checkLimit("Nest's throttler", async (db) => {
    const storage = new ThrottlerStorageRedisService(db);
    return !(await storage.increment("ann", HOUR, LIMIT, HOUR, "default")).isBlocked;
  });
  await checkLimit("async-ratelimiter", async (db) => {
    const limiter = new RateLimiter({ db, max: LIMIT, duration: HOUR });
    return (await limiter.get({ id: "ann" })).remaining > 0;
  });
}

async function useSemaphores() {
  const options = { lockTimeout: HOUR, acquireAttemptsLimit: 1 };
  await checkLimit("redis-semaphore", (db) => new Semaphore(db, "s", LIMIT, options).tryAcquire());
  const locks = connectAll().map((db) => new Mutex(db, "job", options));
  const taken = await Promise.all(locks.map((lock) => lock.tryAcquire()));
  assert.deepEqual(taken.filter(Boolean), [true]);
  await locks[taken.indexOf(true)].release();
  assert.equal(await locks[taken.indexOf(false)].tryAcquire(), true);
}

// Each job reads and writes a counter, which is right only if the jobs of all nodes take turns.
async function useBottleneck() {
  const nodes = connectAll();
  const jobs = nodes.flatMap((client) => {
    const connection = new Bottleneck.IORedisConnection({ client });
    const limiter = new Bottleneck({ id: "jobs", maxConcurrent: 1, connection });
    // Bottleneck would pass an exception of this handler to the handler again, without end.
    limiter.on("error", (error) => {
      console.error(error);
      process.exit(1);
    });
    const count = async () => client.set("done", Number(await client.get("done")) + 1);
    return [1, 2, 3].map(() => limiter.schedule(count));
  });
  await Promise.all(jobs);
  assert.equal(Number(await nodes[0].get("done")), jobs.length);
}

async function useKeyv() {
  const caches = NODES.map((node) => createKeyv(node));
  const cache = caches[0];
  await cache.setMany(["a", "b"].map((key) => ({ key, value: key, ttl: HOUR })));
  assert.deepEqual(await cache.getMany(["a", "b"]), ["a", "b"]);
  await Promise.all(caches.map((c) => c.get("b"))); // connects them
  const deleted = await Promise.all([...caches, ...caches].map((c) => c.delete("b")));
  assert.deepEqual(deleted.filter(Boolean), [true]);
  await cache.clear();
  assert.equal(await cache.get("a"), undefined);
}

/** @param {Redis} db */
async function startSocketServer(db) {
  const subscriber = db.duplicate();
  const http = createServer().listen(0, "127.0.0.1");
  const server = new Server(http, { adapter: createAdapter(db, subscriber) });
  await Promise.all([once(http, "listening"), subscriber.ping()]);
  return { server, port: /** @type {import("node:net").AddressInfo} */ (http.address()).port };
}

async function useSocketIO() {
  const servers = await Promise.all(connectAll().map(startSocketServer));
  const browser = io(`http://127.0.0.1:${servers[0].port}`);
  const sent = Array.from({ length: REQUESTS }, (_, i) => i);
  browser.on("connect", () => {
    for (const i of sent) servers[i % servers.length].server.emit("news", i);
  });
  const received = new Set();
  await new Promise((resolve) => {
    let count = 0;
    browser.on("news", (i) => {
      received.add(i);
      if (++count === REQUESTS) resolve(count);
    });
  });
  assert.deepEqual(received, new Set(sent));

  assert.equal((await servers[1].server.fetchSockets()).length, 1);
}

async function main() {
  for (const use of [useLimiters, useSemaphores, useBottleneck, useKeyv, useSocketIO]) await use();
  process.exit(0); // the libraries have open connections and timers
}

main();
