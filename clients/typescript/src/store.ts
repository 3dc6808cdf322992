import { check, type None, READ, WRITE } from "./arguments.js";
import type { Batcher } from "./batcher.js";
import { type Data, snapshot } from "./bytes.js";
import type { Cluster } from "./cluster.js";
import { BatchError, DynamoError, ignoreFallbacksOnly } from "./errors.js";
import { Opaque } from "./opaque.js";
import { type Operation, singleRequest } from "./operation.js";
import { type Access, nameOf } from "./order.js";
import { Result, resultOf } from "./results.js";
import { Counter, DynamoMap, DynamoSet, type Entries, Expiry, entriesOf, listOf, type Place } from "./typed.js";
import { UpdateExpiry, type UpdateOptions } from "./update.js";
import { type Options, pathOf, ttlOf, type WaitOptions, type WriteOptions } from "./wire.js";
import { Write } from "./writes.js";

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

const GET = ["seen", ...READ];
const DELETE = ["context", "overwrite", "idempotencyKey", ...READ];
const PUT = ["ttlMs", "expires", ...DELETE];

const SESSION_KEYS = 2000; // about as many as a session of the Go client has

/** The operations that ordinary keys and the rows of a collection share. */
export class Store extends Opaque {
  protected readonly cluster: Cluster;

  constructor(
    protected readonly batcher: Batcher,
    /** The latest contexts of a session, with the least recently used key first. */
    protected readonly contexts: Map<string, string> | undefined,
    private readonly collectionName?: Data,
  ) {
    super();
    this.cluster = batcher.cluster;
  }

  async get(key: Data, options: GetOptions = {}, ...extra: None): Promise<Result> {
    check("get", extra, options, GET);
    return await this.#one(readOf(key, options.seen), options);
  }

  /** Returns the key's state as soon as it meets a condition, or undefined when `waitMs` is over. */
  async waitFor(
    key: Data,
    condition: (state: Result) => unknown,
    options: Options & WaitOptions = {},
    ...extra: None
  ): Promise<Result | undefined> {
    check("waitFor", extra, options, ["waitMs", ...READ]);
    const read = readOf(key);
    await this.batcher.order.run([this.#id(key)], "read", options, async () => this.#recall(read));
    const result = await this.cluster.poll(singleRequest(read, this.#rowsPath, options), resultOf, condition, options.waitMs);
    return result && this.#remember(read, result);
  }

  /** Stores a value, and returns its context. Without `context` or `overwrite`, it adds a sibling. */
  async put(key: Data, value: Data, options: PutOptions = {}, ...extra: None): Promise<string | undefined> {
    check("put", extra, options, PUT);
    const write = writeOf(key, snapshot(value), options);
    return (await this.#one(write, options)).context;
  }

  /** Deletes the values that `context` covers. Without a context, it deletes all values. */
  async delete(key: Data, options: DeleteOptions = {}, ...extra: None): Promise<string | undefined> {
    check("delete", extra, options, DELETE);
    const write = writeOf(key, undefined, { ...options, overwrite: !options.context });
    if (options.context === "") return ""; // of a read that has found nothing
    return (await this.#one(write, options)).context;
  }

  /**
   * Replaces all siblings with the result of `change`. A concurrent write stays as a sibling.
   * If the key expires before the write, the update starts again.
   */
  async update(
    key: Data,
    change: (old: Result) => Data | Promise<Data>,
    options: WriteOptions & UpdateOptions = {},
    ...extra: None
  ): Promise<string | undefined> {
    check("update", extra, options, ["keepTtl", ...WRITE]);
    const { r, quorum, signal, timeoutMs } = options;
    const name = snapshot(key);
    const { keepTtl: _, ...ofWrite } = options;
    const expiry = new UpdateExpiry(options);
    for (;;) {
      const found = await this.get(name, { r, quorum, signal, timeoutMs }).catch(ignoreFallbacksOnly);
      const old = found ?? new Result([], ""); // without an owner, the write becomes a sibling
      const value = await change(old);
      try {
        return await this.put(name, value, { ...ofWrite, expires: expiry.after(old.expiry), context: old.context });
      } catch (error) {
        if (!expiry.mayHavePassed(error)) throw error;
      }
    }
  }

  /** Reads any number of keys in batches, and returns the results in order. It throws the first error. */
  async getMany(keys: Iterable<Data>, options: Options = {}, ...extra: None): Promise<Result[]> {
    check("getMany", extra, options, READ);
    const reads = listOf(keys).map((key) => readOf(key));
    return (await this.#many(reads, "read", options)).map((outcome) => {
      if (outcome.status === "rejected") throw outcome.reason;
      return outcome.value;
    });
  }

  /** Stores any number of values in batches. This is no transaction; see BatchError. */
  async putMany(values: Entries, options: WriteOptions & { overwrite?: boolean } = {}, ...extra: None): Promise<void> {
    check("putMany", extra, options, ["overwrite", "idempotencyKey", ...WRITE]);
    const entries = entriesOf(values);
    const keys = entries.map(([key]) => key);
    const writes = entries.map(([key, value]) => writeOf(key, snapshot(value), options));
    throwFailures(keys, await this.#many(writes, "write", options));
  }

  /** Deletes any number of keys in batches. This is no transaction; see BatchError. */
  async deleteMany(keys: Iterable<Data>, options: Options = {}, ...extra: None): Promise<void> {
    check("deleteMany", extra, options, ["overwrite", ...READ]);
    const listed = listOf(keys);
    const writes = listed.map((key) => writeOf(key, undefined, { overwrite: true }));
    throwFailures(listed, await this.#many(writes, "write", options));
  }

  counter(key: Data, ...extra: None): Counter {
    check("counter(key)", extra);
    return new Counter(this.cluster, this.batcher.order, this.#locate("counters", key));
  }

  set(key: Data, ...extra: None): DynamoSet {
    check("set(key), which returns a set of members; to store a value, use put", extra);
    return new DynamoSet(this.cluster, this.batcher.order, this.#locate("sets", key));
  }

  map(key: Data, ...extra: None): DynamoMap {
    check("map(key)", extra);
    return new DynamoMap(this.cluster, this.batcher.order, this.#locate("maps", key));
  }

  expiry(key: Data, ...extra: None): Expiry {
    check("expiry(key)", extra);
    return new Expiry(this.cluster, this.batcher.order, this.#locate("ttl", key));
  }

  get #rowsPath(): string | undefined {
    return this.collectionName === undefined ? undefined : pathOf("rows", this.collectionName);
  }

  #locate(route: string, key: Data): Place {
    const name = this.#id(key);
    if (this.collectionName === undefined) return { name, path: pathOf(route, key), row: undefined };
    return { name, path: pathOf(route, this.collectionName), row: snapshot(key) };
  }

  #one(operation: Operation, options: Options): Promise<Result> {
    const access = operation.op === "get" ? "read" : "write";
    const name = this.#id(operation.key);
    return this.batcher.order.run([name], access, options, (left) => {
      this.#recall(operation, name);
      const sending = this.batcher.one(operation, this.#rowsPath, left);
      return this.contexts ? sending.then((result) => this.#remember(operation, result)) : sending;
    });
  }

  async #many(operations: Operation[], access: Access, options: Options): Promise<PromiseSettledResult<Result>[]> {
    const names = operations.map(({ key }) => this.#id(key));
    try {
      return await this.batcher.order.run(names, access, options, (left) => this.#sendMany(operations, names, left));
    } catch (reason) {
      return operations.map(() => ({ status: "rejected", reason })); // none was sent
    }
  }

  async #sendMany(operations: Operation[], names: string[], options: Options): Promise<PromiseSettledResult<Result>[]> {
    for (const [i, operation] of operations.entries()) this.#recall(operation, names[i]);
    const outcomes = await this.batcher.many(operations, this.#rowsPath, options);
    for (const [i, operation] of operations.entries()) {
      if (outcomes[i]?.status === "fulfilled") this.#remember(operation, outcomes[i].value);
    }
    return outcomes;
  }

  #id(key: Data): string {
    return nameOf(key, this.collectionName);
  }

  /**
   * Gives a read the context of the session, and a write the receipts of its key.
   * The operation must have its turn, so that these cover the writes for which it has waited.
   */
  #recall(operation: Operation, name = this.#id(operation.key)): void {
    if (operation.op === "get") {
      operation.seen ||= this.contexts?.get(name);
      return;
    }
    operation.write = new Write(this.cluster.memory, name, operation.idempotencyKey);
    operation.write.recall();
  }

  /** Keeps the context of a result in the session, and returns the result. */
  #remember({ op, key, seen }: Operation, result: Result): Result {
    if (!this.contexts || !result.context) return result;
    const id = this.#id(key);
    const mayMissWrite = op === "get" && this.contexts.get(id) !== seen;
    if (mayMissWrite) return result;
    this.contexts.delete(id);
    this.contexts.set(id, result.context);
    const [oldest] = this.contexts.keys();
    if (oldest && this.contexts.size > SESSION_KEYS) this.contexts.delete(oldest);
    return result;
  }
}

function readOf(key: Data, seen?: string): Operation {
  return { op: "get", key: snapshot(key), seen, mayBeStored: false };
}

function writeOf(key: Data, value: Data | undefined, options: PutOptions): Operation {
  return {
    op: value === undefined ? "delete" : "put",
    key: snapshot(key),
    value,
    context: options.context || undefined,
    overwrite: options.overwrite || undefined,
    ttl: ttlOf(options.ttlMs),
    expires: options.expires?.toISOString(),
    idempotencyKey: options.idempotencyKey || undefined,
    mayBeStored: false,
  };
}

function throwFailures(keys: Data[], outcomes: PromiseSettledResult<Result>[]): void {
  const errors = new Map<Data, DynamoError>();
  for (const [i, key] of keys.entries()) {
    const outcome = outcomes[i];
    if (outcome?.status !== "rejected") continue;
    if (!(outcome.reason instanceof DynamoError)) throw outcome.reason;
    errors.set(key, outcome.reason);
  }
  const [first] = errors.values();
  if (!first) return;
  const message = `${errors.size} of ${keys.length} writes have failed; the first: ${first.message}`;
  const mayBeStored = [...errors.values()].some((error) => error.mayBeStored);
  throw Object.assign(new BatchError(message, first.code, { mayBeStored }), { errors });
}
