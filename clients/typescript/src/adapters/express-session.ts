import { createHash } from "node:crypto";
import session, { type SessionData } from "express-session";
import { check, type None } from "../arguments.js";
import type { Database } from "../client.js";
import { ignoreFallbacksOnly } from "../errors.js";
import type { Limits } from "../wire.js";
import { ignoreMissing, Keys, limitTtl } from "./shared.js";

export interface SessionStoreOptions {
  /** Of all keys; "express/session/" by default. */
  prefix?: string;
  /** For sessions whose cookie has no expiry; a day by default. */
  ttlMs?: number;
}

type Callback<T = void> = (error: unknown, result?: T) => void;

/** A session as `all` returns it. Its `id` is a handle, which only `destroy` accepts. */
export type ListedSession = SessionData & { id: string };

/** The beginning of a handle. The hash of the session's ID follows. */
const HANDLE = "dynamo-handle:";

/**
 * A store for express-session.
 *
 * A session is a map. Two fields beside "data" keep a logout from being undone, also across a network partition:
 *
 * - Only the first save writes "created", and a logout removes it. So no later save revives the session.
 * - A logout writes "ended". A first save that was retried can leave a second "created" on a node that the logout does not reach.
 */
export class SessionStore extends session.Store {
  readonly #keys: Keys;
  readonly #prefix: string;
  readonly #ttlMs: number;
  /** The session objects that were loaded or saved, with the hashes of their IDs. */
  readonly #stored = new WeakMap<SessionData, string | undefined>();

  constructor(db: Database, options: SessionStoreOptions = {}, ...extra: None) {
    super();
    check("SessionStore", extra, options, ["prefix", "ttlMs"]);
    this.#prefix = options.prefix ?? "express/session/";
    this.#ttlMs = options.ttlMs ?? 86_400_000;
    if (!(this.#ttlMs >= 1)) throw new RangeError(`ttlMs is ${this.#ttlMs}; it must be at least 1 millisecond`);
    this.#keys = new Keys(db, this.#prefix);
    if (!options.prefix) this.#keys.claimDefault(this.#prefix);
  }

  /** express-session calls this to copy what `get` has returned. */
  override createSession(...[request, data]: Parameters<session.Store["createSession"]>): session.Session & SessionData {
    const copy = super.createSession(request, data);
    this.#stored.set(copy, this.#stored.get(data));
    return copy;
  }

  override get(id: string, callback: Callback<SessionData | null>): void {
    this.#finish(this.#load(hashOf(id)), callback);
  }

  override set(id: string, data: SessionData, callback?: Callback): void {
    this.#finish(this.#save(id, data), callback);
  }

  override touch(id: string, data: SessionData, callback?: Callback): void {
    const ttlMs = this.#renewedTtl(data);
    const renew = (key: string, limits: Limits) => this.#keys.db.expiry(key).set(ttlMs, limits).catch(ignoreMissing);
    this.#finish(this.#keys.inTurn(this.#prefix, hashOf(id), "write", renew), callback);
  }

  /** Takes the ID of a session, or a handle from `all`. */
  override destroy(id: string, callback?: Callback): void {
    this.#finish(this.#end(id), callback);
  }

  override all(callback: Callback<ListedSession[]>): void {
    this.#finish(this.#loadAll(), callback);
  }

  override length(callback: Callback<number>): void {
    this.all((error, sessions) => callback(error, sessions?.length));
  }

  override clear(callback?: Callback): void {
    this.#finish(this.#endAll(), callback);
  }

  #firstTtl({ cookie }: SessionData): number {
    return limitTtl(cookie?.expires ? new Date(cookie.expires).getTime() - Date.now() : this.#ttlMs);
  }

  /** A touch does not store the cookie, so the `expires` of an active session can be past. Its age then begins anew. */
  #renewedTtl(data: SessionData): number {
    return limitTtl(Math.max(this.#firstTtl(data), data.cookie?.originalMaxAge ?? 0));
  }

  async #load(hash: string): Promise<SessionData | null> {
    const fields = await this.#keys.inTurn(this.#prefix, hash, "read", (key, limits) => this.#keys.db.map(key).texts(limits));
    if (!isLive(fields) || !fields.data) return null;
    const loaded = JSON.parse(fields.data);
    this.#stored.set(loaded, hash);
    return loaded;
  }

  async #loadAll(): Promise<ListedSession[]> {
    const loading = (await this.#keys.list(this.#prefix)).map(async (key) => {
      const hash = key.slice(this.#prefix.length);
      const data = await this.#load(hash);
      return data && Object.assign(data, { id: HANDLE + hash });
    });
    return (await Promise.all(loading)).filter((data) => data !== null);
  }

  async #save(id: string, session: SessionData): Promise<void> {
    if (id.startsWith(HANDLE)) throw new TypeError("set needs the ID of a session; only destroy takes a handle from all()");
    const hash = hashOf(id);
    const data = JSON.stringify(session); // the caller may change the session during the wait
    await this.#keys.inTurn(this.#prefix, hash, "write", async (key, limits) => {
      const map = this.#keys.db.map(key);
      // An unknown object is a new session, or a copy of one that exists.
      const found = this.#stored.get(session) === hash ? undefined : await fieldsOf(map.texts(limits));
      if (!found || isLive(found)) {
        await map.update({ data }, { ...limits, ttlMs: this.#renewedTtl(session) });
      } else {
        // Without this test, a copy of the request that arrives late would remove the mark of a later logout.
        const remove = "ended" in found ? ["ended"] : [];
        await map.update({ data, created: "1" }, { ...limits, remove, ttlMs: this.#firstTtl(session) });
      }
      this.#stored.set(session, hash);
    });
  }

  async #end(id: string): Promise<void> {
    const hash = id.startsWith(HANDLE) ? id.slice(HANDLE.length) : hashOf(id);
    await this.#keys.inTurn(this.#prefix, hash, "write", async (key, limits) => {
      // The mark must outlast the session. If other nodes extend the session meanwhile, they extend the whole map.
      const leftMs = await this.#keys.db.expiry(key).get(limits).catch(ignoreMissing);
      const ttlMs = limitTtl(Math.max(leftMs ?? 0, this.#ttlMs));
      await this.#keys.db.map(key).update({ ended: "" }, { ...limits, remove: ["created", "data"], ttlMs });
    });
  }

  async #endAll(): Promise<void> {
    // Sessions that look ended are ended again, because an earlier attempt may have reached only one node.
    const keys = await this.#keys.list(this.#prefix, { confirmDeletes: true });
    await Promise.all(keys.map((key) => this.#end(HANDLE + key.slice(this.#prefix.length))));
  }

  /** Without a callback, a failure is logged. An unhandled rejection would end the server. */
  #finish<T>(work: Promise<T>, callback: Callback<T> | undefined): void {
    work.then((result) => callback?.(null, result), callback ?? console.error);
  }
}

/** Hashes the ID, which is a secret, because keys appear in logs. */
function hashOf(id: string): string {
  return createHash("sha256").update(id).digest("hex");
}

/** Returns no fields if only fallbacks have answered, so that a login stays possible. */
async function fieldsOf(reading: Promise<Record<string, string>>): Promise<Record<string, string>> {
  return (await reading.catch(ignoreFallbacksOnly)) ?? {};
}

function isLive({ created, ended }: Record<string, string>): boolean {
  // The adapter of release 0.6 writes an empty "created". It leaves "ended" in place when it uses an ID again.
  if (created === "") return true;
  return created !== undefined && ended === undefined;
}
