import { check, type None, READ, WRITE } from "./arguments.js";
import { type Data, toBase64, toText, uniqueId } from "./bytes.js";
import type { Cluster } from "./cluster.js";
import { digitsOf, numberOf } from "./numbers.js";
import { Opaque } from "./opaque.js";
import type { Access, Order } from "./order.js";
import { type ContentJson, fieldsOf, membersOf } from "./results.js";
import { duration, type Options, type Reply, type Request, requestOf, type WriteOptions } from "./wire.js";
import { Write } from "./writes.js";

/** Pairs of a name and a value: an object, a Map or an array. */
export type Entries = Record<string, Data> | Iterable<readonly [Data, Data]>;

export function entriesOf(entries: Entries): (readonly [Data, Data])[] {
  const pairs = Symbol.iterator in entries ? [...(entries as Iterable<readonly [Data, Data]>)] : Object.entries(entries);
  if (pairs.some((pair) => !Array.isArray(pair) || pair.length !== 2))
    throw new TypeError("each entry must be a pair of a name and a value");
  return pairs;
}

export function listOf(names: Data | Iterable<Data>): Data[] {
  return typeof names === "string" || ArrayBuffer.isView(names) ? [names as Data] : [...names];
}

/** Where a key or a row is. */
export interface Place {
  /** For the order of calls. */
  name: string;
  path: string;
  row: Data | undefined;
}

/** The window of a rate limit after a hit. */
export interface Hit {
  count: number;
  /** The time until the window ends. */
  ttlMs: number;
}

class Handle extends Opaque {
  constructor(
    private readonly cluster: Cluster,
    private readonly order: Order,
    private readonly place: Place,
  ) {
    super();
  }

  protected call(
    method: Request["method"],
    options: WriteOptions = {},
    { query, ...more }: Partial<Request> = {},
    access: Access = method === "GET" ? "read" : "write",
  ): Promise<Reply> {
    const { name, path, row } = this.place;
    // The context of a set or map can outgrow the header limits of Node.js and of proxies.
    const request = requestOf(method, path, options, { row, context: false, ...query });
    // An increment needs this header too: browsers resend a request to the same node if a reused connection breaks.
    const headers = access === "increment" ? { "Idempotency-Key": uniqueId() } : {};
    return this.order.run([name], access, { ...request, headers, ...more }, (left) => {
      if (access !== "write") return this.cluster.call(left);
      const write = new Write(this.cluster.memory, name);
      write.recall();
      return this.cluster.write(left, write);
    });
  }
}

class Typed extends Handle {
  /** Deletes the whole key. */
  async delete(options?: Options, ...extra: None): Promise<void> {
    check("delete", extra, options, READ);
    await this.call("DELETE", options);
  }

  protected async read(options?: Options): Promise<ContentJson> {
    return (await this.call("GET", options, { missingOk: true })).json();
  }

  protected async change(field: string, names: Data | Iterable<Data>, options?: WriteOptions): Promise<void> {
    const encoded = listOf(names).map(toBase64);
    if (encoded.length > 0) await this.call("POST", options, { body: JSON.stringify({ [field]: encoded }) });
  }

  protected async increment(body: string, options?: WriteOptions): Promise<number> {
    return numberOf(await this.call("POST", options, { body, once: true }, "increment"), "increment");
  }
}

/** An integer of 64 bits whose concurrent increments all count. From 2^53 on, calls throw the code "inexact". */
export class Counter extends Typed {
  /** Returns the new number. Do not retry after an error with `mayBeStored`. */
  async add(amount: number | bigint = 1, options?: WriteOptions, ...extra: None): Promise<number> {
    check("add", extra, options, WRITE);
    return this.increment(`{"add":${digitsOf(amount)}}`, options);
  }

  /** Is `add` for a rate limit. It sets the TTL only if there is none, and concurrent hits get different counts. */
  async hit(windowMs: number, amount: number | bigint = 1, options?: Options, ...extra: None): Promise<Hit> {
    check("hit", extra, options, READ);
    if (!(windowMs >= 1)) throw new RangeError(`windowMs is ${windowMs}; it must be at least 1 millisecond`);
    const request = { query: { window: duration(windowMs) }, body: `{"add":${digitsOf(amount)}}`, once: true, urgent: true };
    const reply = await this.call("POST", options, request, "increment");
    return { count: numberOf(reply, "increment"), ttlMs: reply.json<{ ttl_ms: number }>().ttl_ms };
  }

  /** Returns the number, which is 0 for a missing key. */
  async get(options?: Options, ...extra: None): Promise<number> {
    check("get", extra, options, READ);
    return numberOf(await this.call("GET", options, { missingOk: true }), "read");
  }
}

/** A set in which an addition wins over a concurrent removal. */
export class DynamoSet extends Typed {
  async add(members: Data | Iterable<Data>, options?: WriteOptions, ...extra: None): Promise<void> {
    check("add", extra, options, WRITE);
    return this.change("add_base64", members, options);
  }

  async remove(members: Data | Iterable<Data>, options?: WriteOptions, ...extra: None): Promise<void> {
    check("remove", extra, options, WRITE);
    return this.change("remove_base64", members, options);
  }

  async get(options?: Options, ...extra: None): Promise<Set<string>> {
    check("get", extra, options, READ);
    return membersOf(await this.read(options));
  }
}

/** A map whose fields merge independently. */
export class DynamoMap extends Typed {
  async put(field: Data, value: Data, options?: WriteOptions, ...extra: None): Promise<void> {
    check("put", extra, options, WRITE);
    return this.update([[field, value]], options);
  }

  /** Puts several fields, and removes those in `remove`, in one step. */
  async update(fields: Entries, options?: WriteOptions & { remove?: Iterable<Data> }, ...extra: None): Promise<void> {
    check("update", extra, options, ["remove", ...WRITE]);
    const puts = entriesOf(fields).map((pair) => pair.map(toBase64));
    const removals = listOf(options?.remove ?? []).map(toBase64);
    if (puts.length === 0 && removals.length === 0) return;
    await this.call("POST", options, { body: JSON.stringify({ put_base64: Object.fromEntries(puts), remove_base64: removals }) });
  }

  /** Returns the field's new number. Do not retry after an error with `mayBeStored`. */
  async add(field: Data, amount: number | bigint = 1, options?: WriteOptions, ...extra: None): Promise<number> {
    check("add", extra, options, WRITE);
    return this.increment(`{"add_base64":{"${toBase64(field)}":${digitsOf(amount)}}}`, options);
  }

  async remove(fields: Data | Iterable<Data>, options?: WriteOptions, ...extra: None): Promise<void> {
    check("remove", extra, options, WRITE);
    return this.change("remove_base64", fields, options);
  }

  async get(options?: Options, ...extra: None): Promise<Map<string, Uint8Array>> {
    check("get", extra, options, READ);
    return fieldsOf(await this.read(options));
  }

  /** Returns all fields, with their values decoded from UTF-8. */
  async texts(options?: Options, ...extra: None): Promise<Record<string, string>> {
    check("texts", extra, options, READ);
    return Object.fromEntries(Array.from(await this.get(options), ([name, value]) => [name, toText(value)]));
  }
}

/** The TTL of a key of any type. All methods throw NotFoundError for a missing key. */
export class Expiry extends Handle {
  /** Returns the milliseconds until the key expires, or undefined if it never does. */
  async get(options?: Options, ...extra: None): Promise<number | undefined> {
    check("get", extra, options, READ);
    return (await this.call("GET", options)).json<{ ttl_ms?: number }>().ttl_ms;
  }

  /** Lets the key expire after some milliseconds, or at a time. */
  async set(when: number | Date, options?: Options, ...extra: None): Promise<void> {
    check("set", extra, options, READ);
    await this.call("PUT", typeof when === "number" ? { ...options, ttlMs: when } : { ...options, expires: when });
  }

  async remove(options?: Options, ...extra: None): Promise<void> {
    check("remove", extra, options, READ);
    await this.call("DELETE", options);
  }
}
