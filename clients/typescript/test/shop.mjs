// The shop of test/clients/testdata/shops.txt, with Express and Keyv: shop.mjs ADDRESSES.

import { Client } from "dynamo-kv";
import { RateLimitStore } from "dynamo-kv/express-rate-limit";
import { SessionStore } from "dynamo-kv/express-session";
import { KeyvStore } from "dynamo-kv/keyv";
import express from "express";
import { rateLimit } from "express-rate-limit";
import session from "express-session";
import Keyv from "keyv";
import { patient } from "./nodes.mjs";

const db = new Client(process.argv[2], patient);
const cache = new Keyv(new KeyvStore(db), { throwOnErrors: true });
const limiter = rateLimit({ store: new RateLimitStore(db), limit: 5, windowMs: 3_600_000, keyGenerator: () => "ada" });
const app = express();

app.get("/hit", limiter, (_, response) => response.send("ok"));
app.get("/hits", async (_, response) => response.json((await limiter.getKey("ada"))?.totalHits));
app.get("/cache", async ({ query }, response) => {
  if (query.v) await cache.set("offer", query.v);
  response.send(await cache.get("offer"));
});

app.use(session({ store: new SessionStore(db), secret: "only for tests", resave: false, saveUninitialized: false }));
app.get("/login", (request, response) => {
  request.session.regenerate((error) => {
    Object.assign(request.session, { user: request.query.v });
    response.send(error ?? "ok");
  });
});
app.get("/logout", (request, response) => request.session.destroy((error) => response.send(error ?? "ok")));
app.get("/cart", (request, response) => {
  const data = /** @type {{ user?: string, cart?: unknown }} */ (request.session);
  if (request.query.v) data.cart = request.query.v;
  response.send(data.user ? `${data.user}:${data.cart}` : "nobody");
});

const server = app.listen(0, "127.0.0.1", () => {
  console.log(`port ${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`);
});
