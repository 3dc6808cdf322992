// Counts through Sentinel with default options until it is killed. See defaults_clients_test.go.
const { setTimeout: sleep } = require("node:timers/promises");
const Redis = require("ioredis");
const { createSentinel } = require("redis");

// Each client has its own process, because node-redis blocks the event loop while it reconnects.
const [client, ...addrs] = process.argv.slice(2);
const name = "mymaster";
const nodes = addrs.map((addr) => addr.split(":")).map(([host, port]) => ({ host, port: Number(port) }));
const logError = (error) => console.log(`${client}: ${error}`);

async function repeat(db) {
  for (;;) {
    try {
      console.log(`${client} = ${await db.incr(client)}`);
    } catch (error) {
      console.log(`${client} ! ${error}`);
    }
    await sleep(50);
  }
}

if (client === "ioredis") {
  repeat(new Redis({ name, sentinels: nodes }).on("error", logError));
} else {
  const db = createSentinel({ name, sentinelRootNodes: nodes }).on("error", logError);
  db.connect().then(() => repeat(db));
}
