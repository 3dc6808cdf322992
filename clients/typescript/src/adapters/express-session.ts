import { createHash } from "node:crypto";
import session, { type SessionData } from "express-session";
import { check, type None } from "../arguments.js";
import type { Database } from "../client.js";
import { checkAdapter, ignoreMissing, keysWith } from "./shared.js";

export interface SessionStoreOptions {
  /** Of all keys; "express/session/" by default. */
  prefix?: string;
  /** For sessions whose cookie has no expiry; a day by default. */
  ttlMs?: number;
}

type Callback<T = void> = (error: unknown, result?: T) => void;

/**
 * A store for express-session.
 *
 * A session is a map. Only its first save writes the field "created", and without that field it does not exist. So no later
 * save undoes a logout, even if the two happen on different sides of a network partition.
 */
export class SessionStore extends session.Store {
  readonly #db: Database;
  readonly #prefix: string;
  readonly #ttlMs: number;
  /** The session objects that were loaded or saved, with their keys. */
  readonly #stored = new WeakMap<SessionData, string | undefined>();

  constructor(db: Database, options: SessionStoreOptions = {}, ...extra: None) {
    super();
    check("SessionStore", extra, options, ["prefix", "ttlMs"]);
    this.#db = db;
    this.#prefix = options.prefix ?? "express/session/";
    this.#ttlMs = options.ttlMs ?? 86_400_000;
    checkAdapter(db, this.#prefix);
  }

  /** express-session calls this to copy what `get` has returned. */
  override createSession(...[request, data]: Parameters<session.Store["createSession"]>): session.Session & SessionData {
    const copy = super.createSession(request, data);
    this.#stored.set(copy, this.#stored.get(data));
    return copy;
  }

  override get(id: string, callback: Callback<SessionData | null>): void {
    this.#finish(this.#load(this.#key(id)), callback);
  }

  override set(id: string, data: SessionData, callback?: Callback): void {
    this.#finish(this.#save(this.#key(id), data), callback);
  }

  override touch(id: string, data: SessionData, callback?: Callback): void {
    this.#finish(this.#db.expiry(this.#key(id)).set(this.#ttlOf(data)).catch(ignoreMissing), callback);
  }

  override destroy(id: string, callback?: Callback): void {
    this.#finish(this.#db.map(this.#key(id)).delete(), callback);
  }

  override all(callback: Callback<SessionData[]>): void {
    this.#finish(this.#loadAll(), callback);
  }

  override length(callback: Callback<number>): void {
    this.all((error, sessions) => callback(error, sessions?.length));
  }

  override clear(callback?: Callback): void {
    const clearing = keysWith(this.#db, this.#prefix).then((keys) => this.#db.deleteMany(keys));
    this.#finish(clearing, callback);
  }

  /** Hashes the ID, which is a secret, because keys appear in logs. */
  #key(id: string): string {
    return this.#prefix + createHash("sha256").update(id).digest("hex");
  }

  #ttlOf({ cookie }: SessionData): number {
    return cookie?.expires ? Math.max(1, new Date(cookie.expires).getTime() - Date.now()) : this.#ttlMs;
  }

  async #load(key: string): Promise<SessionData | null> {
    const { created, data } = await this.#db.map(key).texts();
    if (created === undefined || !data) return null;
    const loaded = JSON.parse(data);
    this.#stored.set(loaded, key);
    return loaded;
  }

  async #loadAll(): Promise<SessionData[]> {
    const keys = await keysWith(this.#db, this.#prefix);
    return (await Promise.all(keys.map((key) => this.#load(key)))).filter((data) => data !== null);
  }

  async #save(key: string, data: SessionData): Promise<void> {
    const fields: Record<string, string> = { data: JSON.stringify(data) };
    if (this.#stored.get(data) !== key) fields.created = "";
    await this.#db.map(key).update(fields, { ttlMs: this.#ttlOf(data) });
    this.#stored.set(data, key);
  }

  /** Without a callback, a failure is logged. An unhandled rejection would end the server. */
  #finish<T>(work: Promise<T>, callback: Callback<T> | undefined): void {
    work.then((result) => callback?.(null, result), callback ?? console.error);
  }
}
