import { type Item, runBatch } from "./batch.js";
import { type Data, percentEncode, toBase64, toBytes, uniqueId } from "./bytes.js";
import type { Cluster } from "./cluster.js";
import { BatchError } from "./errors.js";
import { Result, siblingsOf, type ValueJson } from "./results.js";
import { Counter, DynamoMap, DynamoSet, type Entries, Expiry, entriesOf, listOf } from "./typed.js";
import { isDots, type Options, pathOf, queryOf, type Request, type WriteOptions } from "./wire.js";

export interface GetOptions extends Options {
  /** A context. The result is at least that recent. */
  seen?: string | undefined;
}

export interface DeleteOptions extends Options {
  /** The write replaces the values that this context covers. */
  context?: string | undefined;
  /** Needed only if you retry the write yourself. */
  idempotencyKey?: string | undefined;
}

export interface PutOptions extends DeleteOptions, WriteOptions {
  overwrite?: boolean;
}

const SESSION_KEYS = 2000; // about as many as a session of the Go client has

/** The operations that ordinary keys and the rows of a collection share. */
export class Store {
  constructor(
    protected readonly cluster: Cluster,
    /** The latest contexts of a session, with the least recently used key first. */
    protected readonly contexts: Map<string, string> | undefined,
    private readonly collectionName?: Data,
  ) {}

  async get(key: Data, options: GetOptions = {}): Promise<Result> {
    const seen = options.seen ?? this.#seen(key);
    if (this.#needsBatch(key)) return this.#single({ key, json: { op: "get", seen } }, options);
    const reply = await this.cluster.call({
      ...this.#request("GET", key, options),
      headers: { "Dynamo-Seen": seen },
      missingOk: true,
    });
    if (this.#seen(key) === seen) this.#remember(key, reply.context); // otherwise the read may have missed a write
    if (reply.status === 300) return new Result(siblingsOf(reply.json<{ siblings: ValueJson[] }>().siblings), reply.context);
    return new Result(reply.status === 404 ? [] : [reply.body], reply.context);
  }

  /** Stores a value, and returns its context. Without `context` or `overwrite`, it adds a sibling. */
  async put(key: Data, value: Data, options: PutOptions = {}): Promise<string | undefined> {
    return this.#write(key, toBytes(value), options);
  }

  /** Deletes the values that `context` covers. Without a context, it deletes all values. */
  async delete(key: Data, options: DeleteOptions = {}): Promise<string | undefined> {
    return this.#write(key, undefined, { ...options, overwrite: !options.context });
  }

  /** Replaces all siblings with the result of `change`. A concurrent write stays as a sibling. */
  async update(
    key: Data,
    change: (old: Result) => Data | Promise<Data>,
    options: WriteOptions = {},
  ): Promise<string | undefined> {
    const old = await this.get(key, { r: options.r, quorum: options.quorum, signal: options.signal });
    return this.put(key, await change(old), { ...options, context: old.context });
  }

  /** Reads any number of keys in batches, and returns the results in order. It throws the first error. */
  async getMany(keys: Iterable<Data>, options: Options = {}): Promise<Result[]> {
    const items = listOf(keys).map((key): Item => ({ key, json: { op: "get", seen: this.#seen(key) } }));
    await this.#batch(items, options);
    const results = [];
    for (const item of items) {
      const responseWasFull = item.error?.code === "too_large";
      results.push(responseWasFull ? await this.get(item.key, options) : resultOf(item));
    }
    return results;
  }

  /** Stores any number of values in batches. This is no transaction; see BatchError. */
  async putMany(values: Entries, options: WriteOptions & { overwrite?: boolean } = {}): Promise<void> {
    const items = entriesOf(values).map(([key, value]) => writeItem(key, toBytes(value), options));
    await this.#writeMany(items, options);
  }

  /** Deletes any number of keys in batches. This is no transaction; see BatchError. */
  async deleteMany(keys: Iterable<Data>, options: Options = {}): Promise<void> {
    const items = listOf(keys).map((key) => writeItem(key, undefined, { overwrite: true }));
    await this.#writeMany(items, options);
  }

  counter(key: Data): Counter {
    return new Counter(this.cluster, ...this.#locate("counters", key));
  }

  set(key: Data): DynamoSet {
    return new DynamoSet(this.cluster, ...this.#locate("sets", key));
  }

  map(key: Data): DynamoMap {
    return new DynamoMap(this.cluster, ...this.#locate("maps", key));
  }

  expiry(key: Data): Expiry {
    return new Expiry(this.cluster, ...this.#locate("ttl", key));
  }

  #locate(route: string, key: Data): [path: string, row: Data | undefined] {
    return this.collectionName === undefined
      ? [pathOf(route, key), undefined]
      : [pathOf(route, this.collectionName), toBytes(key)];
  }

  #request(method: Request["method"], key: Data, options: PutOptions): Request {
    const [path, row] = this.#locate(this.collectionName === undefined ? "kv" : "rows", key);
    return {
      method,
      path,
      query: { ...queryOf(options), row, overwrite: options.overwrite || undefined },
      signal: options.signal,
    };
  }

  async #write(key: Data, body: Uint8Array | undefined, options: PutOptions): Promise<string | undefined> {
    if (this.#needsBatch(key)) return (await this.#single(writeItem(key, body, options), options)).context;
    const headers = { "Dynamo-Context": options.context, "Idempotency-Key": options.idempotencyKey || uniqueId() };
    const { context } = await this.cluster.call({ ...this.#request(body ? "PUT" : "DELETE", key, options), headers, body });
    this.#remember(key, context);
    return context;
  }

  #needsBatch(key: Data): boolean {
    return this.collectionName === undefined && isDots(key);
  }

  async #single(item: Item, options: Options): Promise<Result> {
    await this.#batch([item], options);
    return resultOf(item);
  }

  async #writeMany(items: Item[], options: Options): Promise<void> {
    await this.#batch(items, options);
    const errors = new Map(items.flatMap(({ key, error }) => (error ? [[key, error] as const] : [])));
    const [first] = errors.values();
    if (!first) return;
    const message = `${errors.size} of ${items.length} writes have failed; the first: ${first.message}`;
    const mayBeStored = items.some((item) => item.error?.mayBeStored);
    throw Object.assign(new BatchError(message, first.code, { mayBeStored }), { errors });
  }

  async #batch(items: Item[], { r, w, quorum, signal }: Options): Promise<void> {
    const name = this.collectionName;
    for (const { key, json } of items) json[name === undefined ? "key_base64" : "row_base64"] = toBase64(key);
    const path = name === undefined ? "/v1/batch" : pathOf("rows", name);
    await runBatch(this.cluster, { method: "POST", path, query: { r, w, quorum }, signal }, items);
    for (const { key, json, result, error } of items) {
      const mayMissWrite = json.op === "get" && this.#seen(key) !== json.seen;
      if (!error && !mayMissWrite) this.#remember(key, result?.context);
    }
  }

  #id(key: Data): string {
    return `${percentEncode(this.collectionName ?? "")}/${percentEncode(key)}`;
  }

  #seen(key: Data): string | undefined {
    return this.contexts?.get(this.#id(key));
  }

  #remember(key: Data, context: string | undefined): void {
    if (!this.contexts || !context) return;
    const id = this.#id(key);
    this.contexts.delete(id);
    this.contexts.set(id, context);
    const [oldest] = this.contexts.keys();
    if (oldest && this.contexts.size > SESSION_KEYS) this.contexts.delete(oldest);
  }
}

function writeItem(key: Data, value: Uint8Array | undefined, options: PutOptions): Item {
  const { ttl, expires } = queryOf(options);
  const shared = {
    context: options.context,
    overwrite: options.overwrite,
    idempotency_key: options.idempotencyKey || uniqueId(),
  };
  return {
    key,
    json: value ? { op: "put", value_base64: toBase64(value), ttl, expires, ...shared } : { op: "delete", ...shared },
  };
}

function resultOf({ result, error }: Item): Result {
  if (error) throw error;
  return new Result(siblingsOf(result?.values), result?.context);
}
