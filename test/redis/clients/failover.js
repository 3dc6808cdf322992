// Counts and publishes through Sentinel until it is killed, and prints a line for each success. See sentinel_test.go.
const { readFileSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const Redis = require("ioredis");
const { createClient, createSentinel } = require("redis");

const [name, ...addrs] = process.argv.slice(2);
const nodes = addrs.map((addr) => addr.split(":")).map(([host, port]) => ({ host, port: Number(port) }));
const password = process.env.REDIS_SECRET;
const username = password && "app";
const tls = process.env.REDIS_CA && { ca: readFileSync(process.env.REDIS_CA) };

async function work(client, db) {
  for (;;) {
    try {
      console.log(`ok ${client}=${await db.incr(`app/${client}`)}`);
      await db.publish(`app/${client}`, "v");
    } catch (error) {
      console.log(`${client}: ${error}`);
    }
    await sleep(Number(process.env.PAUSE_MS));
  }
}

async function withIoredis() {
  const db = new Redis({
    name, sentinels: nodes, socketTimeout: 2500, connectTimeout: 1000, sentinelCommandTimeout: 1000,
    username, password, sentinelUsername: username, sentinelPassword: password,
    tls, sentinelTLS: tls, enableTLSForSentinelMode: Boolean(tls),
  });
  const subscriber = db.duplicate();
  for (const connection of [db, subscriber]) connection.on("error", (error) => console.log(`ioredis: ${error}`));
  await subscriber.on("message", () => console.log("ok ioredis subscriber")).subscribe("app/ioredis");
  setInterval(() => subscriber.ping().catch(console.error), 1000);
  await work("ioredis", db);
}

async function withNodeRedis() {
  const reconnectStrategy = (retries) => retries < 1 && 100;
  const socket = { connectTimeout: 1000, socketTimeout: 2500, reconnectStrategy, tls: Boolean(tls), ...tls };
  const options = { socket, pingInterval: 1000, username, password };
  const db = createSentinel({ name, sentinelRootNodes: nodes, nodeClientOptions: options, sentinelClientOptions: options });
  await db.on("error", console.error).connect();
  await Promise.all([work("node-redis", db), receiveWithNodeRedis(db, options)]);
}

// A subscription of db itself can end for good during a switch, so the subscriber has a client of its own.
async function receiveWithNodeRedis(db, options) {
  for (;;) {
    await sleep(100);
    const master = db.getMasterNode();
    if (!master) continue;
    const subscriber = createClient({ ...options, socket: { ...options.socket, ...master, reconnectStrategy: false } });
    const failed = new Promise((resolve) => subscriber.on("error", resolve));
    try {
      await subscriber.connect();
      await subscriber.subscribe("app/node-redis", () => console.log("ok node-redis subscriber"));
      await failed;
    } catch (error) {
      console.log(`node-redis subscriber: ${error}`);
    }
    if (subscriber.isOpen) subscriber.destroy();
  }
}

withIoredis();
withNodeRedis();
