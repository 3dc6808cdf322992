// Runs two Hocuspocus servers with one database, and an editor at each. The argument is the address
// of Redis. For each name of a round on the standard input, it prints the name and the results.

const { once } = require("node:events");
const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");
const { Redis } = require("@hocuspocus/extension-redis");
const { HocuspocusProvider } = require("@hocuspocus/provider");
const { Server } = require("@hocuspocus/server");

const [HOST, PORT] = process.argv[2].split(":");
const PATIENCE = 60_000;

/** The database of both servers: the saved text of each document. @type {Map<string, string>} */
const saved = new Map();
/** The documents whose lock a server holds. @type {Set<string>} */
const locked = new Set();
/** The documents that a server is writing to the database. @type {Set<string>} */
const saving = new Set();
let overlappingSaves = 0;

async function startServer() {
  const redis = new Redis({ host: HOST, port: Number(PORT), lockTimeout: PATIENCE });
  const server = new Server({
    debounce: 10,
    extensions: [redis],
    // These hooks run after those of the extension, which takes and releases the lock.
    async onStoreDocument({ documentName, document }) {
      locked.add(documentName);
      if (saving.has(documentName)) overlappingSaves++;
      saving.add(documentName);
      await sleep(20); // a database takes time, in which a second holder of the lock would show
      saved.set(documentName, document.getText().toString());
      saving.delete(documentName);
    },
    async afterStoreDocument({ documentName }) {
      locked.delete(documentName);
    },
  });
  // The method server.listen ignores the option address, and listens on all interfaces.
  await once(server.httpServer.listen(0, "127.0.0.1"), "listening");
  return {
    redis,
    debouncer: server.hocuspocus.debouncer,
    url: `ws://127.0.0.1:${server.address.port}`,
  };
}

/**
 * Waits until a condition is true, and reports whether that happened in time.
 * @param {() => boolean} condition
 */
async function eventually(condition) {
  const deadline = Date.now() + PATIENCE;
  while (!condition() && Date.now() < deadline) {
    await sleep(10);
  }
  return condition();
}

/**
 * @param {string} url
 * @param {string} name of the document
 */
async function openEditor(url, name) {
  const editor = new HocuspocusProvider({ url, name });
  await eventually(() => editor.isSynced);
  return editor;
}

/**
 * Appends a word in one editor, and describes what the other editor and the database get.
 * @param {HocuspocusProvider} writer
 * @param {HocuspocusProvider} reader
 * @param {string} word
 */
async function type(writer, reader, word) {
  const name = writer.configuration.name;
  const text = writer.document.getText();
  text.insert(text.length, word);
  const isShown = await eventually(() => reader.document.getText().toString().endsWith(word));
  // A server that finds the lock taken does not save, so the next word must wait for the release.
  const isSaved = await eventually(() => saved.get(name) === text.toString() && !locked.has(name));
  return `shown: ${isShown}, saved: ${isSaved}`;
}

/**
 * @param {HocuspocusProvider} writer
 * @param {HocuspocusProvider} reader
 * @param {string} cursor
 */
async function moveCursor(writer, reader, cursor) {
  writer.setAwarenessField("cursor", cursor);
  const remote = () => reader.awareness?.getStates().get(writer.document.clientID);
  return `shown: ${await eventually(() => remote()?.cursor === cursor)}`;
}

/**
 * Appends words in two editors at once, so that their servers compete for the lock.
 * @param {HocuspocusProvider[]} editors
 * @param {Awaited<ReturnType<typeof startServer>>[]} servers
 */
async function typeTogether(editors, servers) {
  const texts = editors.map((editor) => editor.document.getText());
  for (let i = 0; i < 10; i++) {
    for (const text of texts) text.insert(text.length, ` ${i}`);
    await sleep(15); // longer than the servers wait before they save
  }
  const isSame = await eventually(() => texts[0].toString() === texts[1].toString());

  // The next kill must not interrupt a save.
  const save = `onStoreDocument-${editors[0].configuration.name}`;
  for (const { debouncer } of servers) {
    await eventually(() => !debouncer.isDebounced(save) && !debouncer.isCurrentlyExecuting(save));
  }
  const words = texts[0].toString().split(" ").length;
  return `the same ${words} words: ${isSame}, overlapping saves: ${overlappingSaves}`;
}

async function main() {
  const servers = [await startServer(), await startServer()];
  const awaitConnections = () =>
    Promise.all(servers.flatMap(({ redis }) => [redis.sub.ping(), redis.pub.ping()]));

  // If ioredis subscribes during its handshake, it reconnects and forgets the subscription, with
  // Redis too.
  await awaitConnections();
  /** @param {string} name */
  const openAtBoth = (name) => Promise.all(servers.map(({ url }) => openEditor(url, name)));
  const [oldAnn, oldBob] = await openAtBoth("open in all rounds");

  for await (const round of createInterface({ input: process.stdin })) {
    // With Redis too, a server misses the messages that are published while it reconnects.
    await awaitConnections();
    const [ann, bob] = await openAtBoth(round);
    const results = [
      `Ann types: ${await type(ann, bob, "Hello")}`,
      `Bob types: ${await type(bob, ann, " world")}`,
      `the database has: ${saved.get(round)}`,
      `Ann moves her cursor: ${await moveCursor(ann, bob, round)}`,
      `both type at once: ${await typeTogether([ann, bob], servers)}`,
      `Ann types in the old document: ${await type(oldAnn, oldBob, `Ann ${round} `)}`,
      `Bob types in the old document: ${await type(oldBob, oldAnn, `Bob ${round} `)}`,
    ];
    console.log(`${round}: ${JSON.stringify(results)}`);
  }
}

main();
