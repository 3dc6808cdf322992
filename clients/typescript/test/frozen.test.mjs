// The first node is frozen. It is the first owner of some keys.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "dynamo-kv";
import { RateLimitStore } from "dynamo-kv/express-rate-limit";
import { addresses } from "./nodes.mjs";

test("a frozen owner fails no hit", async () => {
  const store = new RateLimitStore(new Client(addresses.split(",").slice(1), { timeoutMs: 60_000 }));
  const hits = await Promise.all(Array.from({ length: 24 }, (_, user) => store.increment(`user${user}`)));
  for (const { totalHits } of hits) assert.ok(totalHits === 1 || totalHits === 2, `${totalHits} hits`);
});
