// BullMQ. A URL that begins with sentinel:// has the addresses of several sentinels.
const { Queue, Worker } = require("bullmq");
const { Redis } = require("ioredis");
const { url, perform, optionsOf, run } = require("./jobs.js");

function connect() {
  if (!url.startsWith("sentinel://")) return new Redis(url, { maxRetriesPerRequest: null });
  const sentinels = url
    .split(";")
    .map((each) => ({ host: new URL(each).hostname, port: Number(new URL(each).port) }));
  const timeouts = { socketTimeout: 2500, connectTimeout: 1000, sentinelCommandTimeout: 1000 };
  return new Redis({
    name: "mymaster",
    sentinels,

    ...timeouts,
    maxRetriesPerRequest: null,
  });
}

const connection = connect().on("error", console.error);
const queue = new Queue("mail", { connection, streams: { events: { maxLen: 100 } } }).on(
  "error",
  console.error,
);
const options = {
  connection,
  concurrency: 8,
  drainDelay: 2,
  lockDuration: 3000,
  stalledInterval: 2000,
  maxStalledCount: 10,
};

run(
  () => new Worker("mail", (job) => perform(job.name), options).on("error", console.error),
  (name) => queue.add(name, {}, optionsOf(name)),
);
