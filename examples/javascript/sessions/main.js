// Stores sessions as maps, so that concurrent requests can change different fields.

import { randomBytes } from "node:crypto";
import { Client, NotFoundError } from "dynamo-kv";

/**
 * Keeps each session until a logout, or until it was not used for `idleSeconds`.
 * All methods throw if the cluster cannot execute a request.
 */
class SessionStore {
  /**
   * @param {Client} db
   * @param {{idleSeconds: number}} options
   */
  constructor(db, { idleSeconds }) {
    this.db = db;
    this.idleSeconds = idleSeconds;
  }

  /**
   * Starts a session, and returns its ID for a cookie.
   * @param {string} user
   */
  async create(user) {
    const id = randomBytes(32).toString("base64url"); // random, so it needs no check that it is new
    await this.#write(id, "user", user);
    return id;
  }

  /**
   * Returns the fields of a session and extends it, or returns null if it has expired.
   * @param {string} id
   */
  async load(id) {
    const key = `session:${id}`;
    const fields = await this.db.map(key).texts();
    // A write that races with a logout creates the map again, but without the field "user".
    if (fields.user === undefined) {
      return null;
    }
    try {
      await this.db.expiry(key).set(this.idleSeconds * 1000);
    } catch (error) {
      if (error instanceof NotFoundError) {
        return null; // it has ended since the read
      }
      throw error;
    }
    return fields;
  }

  /**
   * Changes one field. Of two concurrent changes of the same field, the later one stays.
   * @param {string} id
   * @param {string} field
   * @param {string} value
   */
  async set(id, field, value) {
    if (field === "user") {
      throw new Error('the field "user" cannot change; create a new session');
    }
    await this.#write(id, field, value);
  }

  /**
   * Ends a session. Nodes that are cut off still have it until they are connected again.
   * @param {string} id
   */
  async destroy(id) {
    await this.db.delete(`session:${id}`);
  }

  /**
   * @param {string} id
   * @param {string} field
   * @param {string} value
   */
  async #write(id, field, value) {
    await this.db.map(`session:${id}`).put(field, value, { ttlMs: this.idleSeconds * 1000 });
  }
}

/** @param {Record<string, string> | null} fields */
function describe(fields) {
  if (fields === null) {
    return "no session";
  }
  const pairs = Object.entries(fields).map(([field, value]) => `${field}=${value}`);
  return pairs.sort().join(" ");
}

const db = new Client(process.env.DYNAMO_ADDR || "127.0.0.1:7171");

const sessions = new SessionStore(db, { idleSeconds: 30 * 60 });

const id = await sessions.create("ada");
console.log("after the login:", describe(await sessions.load(id)));
const minutes = Math.round(((await db.expiry(`session:${id}`).get()) ?? 0) / 60_000);
console.log(`the session expires in ${minutes} minutes`);

await Promise.all([sessions.set(id, "theme", "dark"), sessions.set(id, "language", "en")]);
console.log("after two changes:", describe(await sessions.load(id)));

await sessions.destroy(id);
console.log("after the logout:", describe(await sessions.load(id)));

await sessions.set(id, "theme", "light");
console.log("after a late change:", describe(await sessions.load(id)));
