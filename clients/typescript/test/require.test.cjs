// Runs in Jest with its default settings, which cannot load ES modules.

const { execFileSync } = require("node:child_process");
const { expect, test } = require("@jest/globals");
const { Client } = require("dynamo-kv");

test("the client and its adapters work in Jest", async () => {
  const db = new Client(process.env.DYNAMO_ADDR ?? "", { timeoutMs: 60_000 });
  await Promise.all([db.put("jest/a", "text"), db.put("jest/b", Buffer.from("bytes"))]);
  expect((await db.get("jest/b")).text).toBe("bytes");
  expect(require("dynamo-kv/express-session")).toHaveProperty("SessionStore");
  expect(require("dynamo-kv/express-rate-limit")).toHaveProperty("RateLimitStore");
  expect(require("dynamo-kv/keyv")).toHaveProperty("KeyvStore");
  db.close();
}, 120_000);

test("Node.js loads the package with require", () => {
  expect(String(execFileSync(process.execPath, ["--print", "require('dynamo-kv').Client.name"]))).toBe("Client\n");
}, 120_000);
