// The commands of the driver that have several steps. The table explains them.

/** @import { Collection, Database, Guarded } from "dynamo-kv" */

const ttlMs = 3_600_000;

/** @param {Database} db @param {string} key @param {string} value */
export async function consume(db, key, value) {
  const { context } = await db.get(key);
  await db.put(key, value);
  await db.delete(key, { context });
}

/** @param {Database} db @param {string} key @param {number} length */
export async function crowd(db, key, length) {
  const sum = db.guarded(`${key}/sum`);
  const add = async () => sum.put(`${(await sum.get()).text ?? ""}x`);
  await Promise.all(Array.from({ length }, () => db.withLock(key, add, { ttlMs })));
}

/** @param {Database} db @param {string} key */
export async function interrupt(db, key) {
  const controller = new AbortController();
  const locking = db.lock(key, { ttlMs, signal: controller.signal });
  for (let i = 0; i < 100; i++) await Promise.resolve(); // the request begins, but its answer cannot arrive
  controller.abort();
  await locking.catch((error) => {
    if (error.code !== "aborted") throw error;
  });
}

/** @param {Database} db @param {string} key @param {number} length */
export async function flood(db, key, length) {
  const results = await Promise.all(Array.from({ length }, () => db.get(key)));
  return results.map(({ text }) => text).join("").length;
}

/** @param {Collection} rows @param {number} limit @param {string} [cursor] @returns {Promise<string>} */
export async function pages(rows, limit, cursor) {
  const page = await rows.page(limit, { cursor });
  const keys = page.rows.map(({ key }) => key).join();
  return page.cursor ? `${keys} ${await pages(rows, limit, page.cursor)}` : keys;
}

/** @param {Database} db @param {string} key @param {string} value */
export async function wait(db, key, value) {
  return (await db.waitFor(key, ({ text }) => text === value || void db.put(key, value)))?.text;
}

/** @param {Guarded} key @param {string} value */
export async function waitGuarded(key, value) {
  return (await key.waitFor(({ text }) => text === value || void key.put(value)))?.text;
}
