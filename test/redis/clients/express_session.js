// Keeps the sessions of an Express application in the database, with express-session and connect-redis.

const assert = require("node:assert/strict");
const { once } = require("node:events");
const express = require("express");
const session = require("express-session");
const { createClient } = require("redis");

// connect-redis exports its name only to import, which does not read NODE_PATH.
const { RedisStore } = require(`${process.env.NODE_PATH}/connect-redis/dist/connect-redis.js`);

async function startServer(url) {
  const db = await createClient({ url }).connect();
  const store = new RedisStore({ client: db });

  const app = express();
  app.use(session({ store, secret: "only for tests", resave: false, saveUninitialized: false }));
  app.get("/", (request, response) => {
    request.session.visits = (request.session.visits ?? 0) + 1;
    response.json(request.session.visits);
  });
  app.get("/leave", (request, response) => request.session.destroy(() => response.json("bye")));
  const server = app.listen(0, "127.0.0.1");
  await once(server, "listening");
  return { db, store, server };
}

async function main() {
  const servers = await Promise.all(process.argv.slice(2).map(startServer));
  const { store } = servers[0];

  // Each request of a browser goes to another server, and so to another node.
  const newBrowser = (_, turn) => {
    let cookie;
    return async (path) => {
      const { server } = servers[turn++ % servers.length];
      const response = await fetch(`http://127.0.0.1:${server.address().port}${path}`, { headers: cookie ? { cookie } : {} });
      cookie ??= response.headers.get("set-cookie").split(";")[0];
      return response.json();
    };
  };
  const browsers = Array.from({ length: 10 }, newBrowser);
  const visitAll = async (path) => new Set(await Promise.all(browsers.map((visit) => visit(path))));
  assert.deepEqual(await visitAll("/"), new Set([1]));
  assert.deepEqual(await visitAll("/"), new Set([2]));
  assert.deepEqual((await store.all()).map((saved) => saved.visits), browsers.map(() => 2));
  assert.deepEqual(await visitAll("/leave"), new Set(["bye"]));
  assert.equal(await store.length(), 0);

  for (const { db, server } of servers) {
    server.close();
    await db.close();
  }
}

main();
