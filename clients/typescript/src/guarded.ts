import { check, LIMITS, type None } from "./arguments.js";
import { type Data, snapshot, toText } from "./bytes.js";
import { backoff, type Cluster } from "./cluster.js";
import { ConditionFailedError } from "./errors.js";
import { digitsOf, numberOf } from "./numbers.js";
import { Opaque } from "./opaque.js";
import type { Access } from "./order.js";
import { sleep } from "./runtime.js";
import { UpdateExpiry, type UpdateOptions } from "./update.js";
import { type Limits, type Reply, type Request, requestOf, type WaitOptions, type WriteOptions } from "./wire.js";

/** The state of a guarded key. A missing key has no value and the version 0n. */
export interface GuardedValue {
  value: Uint8Array | undefined;
  text: string | undefined;
  version: bigint;
}

export interface GuardedOptions extends Pick<WriteOptions, "ttlMs" | "expires">, Limits {
  /** The version that the key must have. 0n requires that the key is missing. */
  ifVersion?: bigint;
}

export interface GuardedKey {
  path: string;
  db: number | undefined;
}

export function guardedRequest(method: Request["method"], { path, db }: GuardedKey, options: GuardedOptions = {}): Request {
  const { ifVersion } = options;
  const request: Request = { ...requestOf(method, path, options, { db }), missingOk: method === "GET" };
  if (ifVersion !== undefined) request.headers = ifVersion ? { "If-Match": `"${ifVersion}"` } : { "If-None-Match": "*" };
  return request;
}

export function guardedValue(reply: Reply): GuardedValue {
  if (reply.status === 404) return { value: undefined, text: undefined, version: 0n };
  return { value: reply.body, text: toText(reply.body), version: reply.version };
}

/** A linearizable key. Its writes are not retried once they may be stored. */
export class Guarded extends Opaque {
  /** For the order of calls. */
  readonly #name: string;

  constructor(
    private readonly cluster: Cluster,
    private readonly key: GuardedKey,
  ) {
    super();
    this.#name = `${key.path}?db=${key.db ?? 1}`;
  }

  async get(options?: Limits, ...extra: None): Promise<GuardedValue> {
    check("get", extra, options, LIMITS);
    return guardedValue(await this.#call("read", guardedRequest("GET", this.key, options)));
  }

  /** Returns the key's state as soon as it meets a condition, or undefined when `waitMs` is over. */
  async waitFor(
    condition: (state: GuardedValue) => unknown,
    options: WaitOptions = {},
    ...extra: None
  ): Promise<GuardedValue | undefined> {
    check("waitFor", extra, options, ["waitMs", ...LIMITS]);
    await this.cluster.order.run([this.#name], "read", options, async () => {}); // only waits for earlier writes
    return this.cluster.poll(guardedRequest("GET", this.key, options), guardedValue, condition, options.waitMs);
  }

  /** Returns the new version. */
  async put(value: Data, options?: GuardedOptions, ...extra: None): Promise<bigint> {
    check("put", extra, options, ["ifVersion", "ttlMs", "expires", ...LIMITS]);
    return (await this.#call("write", { ...guardedRequest("PUT", this.key, options), body: snapshot(value), once: true }))
      .version;
  }

  async delete(options?: Pick<GuardedOptions, "ifVersion"> & Limits, ...extra: None): Promise<void> {
    check("delete", extra, options, ["ifVersion", ...LIMITS]);
    await this.#call("write", { ...guardedRequest("DELETE", this.key, options), once: true });
  }

  /** Adds to an integer, and returns the sum. A missing key counts as 0. Without `ttlMs` or `expires`, the key keeps its TTL. */
  async add(
    amount: number | bigint = 1,
    options?: Omit<GuardedOptions, "ifVersion"> & { ifExists?: boolean },
    ...extra: None
  ): Promise<number> {
    check("add", extra, options, ["ifExists", "ttlMs", "expires", ...LIMITS]);
    const request: Request = { ...guardedRequest("POST", this.key, options), body: `{"add":${digitsOf(amount)}}`, once: true };
    if (options?.ifExists) request.headers = { "If-Match": "*" };
    return numberOf(await this.#call("increment", request), "increment");
  }

  /** Stores the result of `change`. If another write comes first, it starts again, until the timeout. */
  async update(
    change: (old: GuardedValue) => Data | Promise<Data>,
    options: Omit<GuardedOptions, "ifVersion"> & UpdateOptions = {},
    ...extra: None
  ): Promise<bigint> {
    check("update", extra, options, ["ttlMs", "expires", "keepTtl", ...LIMITS]);
    const { ttlMs, signal, timeoutMs } = options;
    const expiry = new UpdateExpiry(options);
    const deadline = performance.now() + (options.timeoutMs ?? this.cluster.timeoutMs);
    for (let conflicts = 0; ; conflicts++) {
      const reply = await this.#call("read", guardedRequest("GET", this.key, { signal, timeoutMs }));
      const old = guardedValue(reply);
      const value = await change(old);
      try {
        return await this.put(value, { ttlMs, expires: expiry.after(reply.expiry), ifVersion: old.version, signal, timeoutMs });
      } catch (error) {
        const isOutdated = error instanceof ConditionFailedError || expiry.mayHavePassed(error);
        if (!isOutdated || performance.now() > deadline) throw error;
      }
      await sleep(backoff(conflicts) / 4, options.signal);
    }
  }

  #call(access: Access, request: Request): Promise<Reply> {
    return this.cluster.order.run([this.#name], access, request, (left) => this.cluster.call(left));
  }
}
