import type { Cluster } from "./cluster.js";
import { DynamoError, type ErrorJson, errorOf, InvalidRequestError, isTemporary, UnavailableError } from "./errors.js";
import { batchJson, type Operation, singleRequest, sizeOf } from "./operation.js";
import { type ContentJson, type Result, resultOf, resultOfValues } from "./results.js";
import { isDots, type Options, type Reply, type Request } from "./wire.js";
import { Attempts, type Write } from "./writes.js";

const MAX_BYTES = 4 << 20; // nodes allow 16 MiB
const MS_PER_REQUEST = 5; // added to the time limits
const NO_RESULT = { error: { code: "http", message: "the answer has no result for this key", outcome: "unknown" } };

type ResultJson = ContentJson & { receipt?: string; error?: ErrorJson };

/** An operation, and who waits for it. Of the result of a write, only the context counts. */
export interface Item {
  operation: Operation;
  resolve(result: Result): void;
  reject(error: unknown): void;
}

/** Operations with equal options, each with its own outcome. A retry has only those that have failed temporarily. */
export class Batch {
  #pending: Item[] = [];
  #bytes = 0;
  /** The latest temporary errors of pending items. */
  readonly #errors = new Map<Item, DynamoError>();

  constructor(
    private readonly cluster: Cluster,
    /** The path of the collection, or undefined for ordinary keys. */
    private readonly rowsPath: string | undefined,
    private readonly options: Options,
    private readonly maxItems: number,
  ) {}

  /** Reports whether the item has fit. The first one always does. */
  add(item: Item): boolean {
    const bytes = this.#bytes + sizeOf(item.operation);
    const full = this.#pending.length === this.maxItems || bytes > MAX_BYTES;
    if (full && this.#pending.length > 0) return false;
    this.#pending.push(item);
    this.#bytes = bytes;
    return true;
  }

  /** Sends the operations. It returns the error that has ended the whole request, and never throws. */
  async run(): Promise<unknown> {
    const [first] = this.#pending;
    if (first && this.#pending.length === 1 && this.#canGoAlone(first)) {
      const failure = await this.#runAlone(first);
      return isTemporary(failure) ? failure : undefined;
    }
    const { r, w, quorum, signal, timeoutMs } = this.options;
    const request: Request = { method: "POST", path: this.rowsPath ?? "/v1/batch", query: { r, w, quorum }, signal, timeoutMs };
    request.extraMs = this.#pending.length * MS_PER_REQUEST;
    request.accept = (reply) => this.#accept(request, reply);
    const writes = this.#writes();
    if (writes.length > 0) request.attempts = new Attempts(writes, true);
    try {
      await this.#send(request);
      return undefined;
    } catch (error) {
      for (const { operation } of this.#pending) noteOutcome(operation, request.mayBeStored);
      if (mayConcernOnlyBatch(error) && this.#pending.every((item) => this.#canGoAlone(item))) {
        const failures = await Promise.all(this.#pending.map((item) => this.#runAlone(item)));
        return failures.every(Boolean) ? error : undefined;
      }
      this.fail(error);
      return error;
    }
  }

  /** Rejects all operations that have no outcome. */
  fail(error: unknown): void {
    for (const item of this.#pending) {
      const own = (error instanceof UnavailableError && this.#errors.get(item)) || error;
      item.operation.write?.giveUp();
      item.reject(own instanceof DynamoError ? withOutcome(own, item.operation.mayBeStored) : own);
    }
  }

  async #send(request: Request): Promise<void> {
    try {
      request.body = this.#encode();
      await this.cluster.call(request);
    } catch (error) {
      // Release 0.9 refuses a batch that has receipts.
      const refusedByOldNode = error instanceof InvalidRequestError && request.attempts?.nodeIsOld;
      const withReceipts = this.#writes().filter((write) => write.receipts.length > 0);
      if (!refusedByOldNode || withReceipts.length === 0) throw error;
      for (const write of withReceipts) write.receipts = [];
      await this.#send(request);
    }
  }

  #writes(): Write[] {
    return this.#pending.map(({ operation }) => operation.write).filter((write) => write !== undefined);
  }

  #canGoAlone({ operation }: Item): boolean {
    return this.rowsPath !== undefined || !isDots(operation.key);
  }

  /** Returns the error with which it has rejected the item. */
  async #runAlone({ operation, resolve, reject }: Item): Promise<unknown> {
    try {
      const request = singleRequest(operation, this.rowsPath, this.options);
      resolve(resultOf(await (operation.write ? this.cluster.write(request, operation.write) : this.cluster.call(request))));
      return undefined;
    } catch (error) {
      reject(error);
      return error;
    }
  }

  #encode(): string {
    return JSON.stringify({ requests: this.#pending.map(({ operation }) => batchJson(operation, this.rowsPath !== undefined)) });
  }

  #accept(request: Request, reply: Reply): void {
    for (const { operation } of this.#pending) noteOutcome(operation, request.mayBeStored);
    const { results } = reply.json<{ results: ResultJson[] }>();
    this.#errors.clear();
    for (const [i, item] of this.#pending.entries()) this.#settle(item, results[i] ?? NO_RESULT);
    this.#pending = [...this.#errors.keys()];
    const [temporary] = this.#errors.values();
    if (!temporary) return;
    request.body = this.#encode();
    if (request.attempts) request.attempts.writes = this.#writes();
    throw withOutcome(temporary, false);
  }

  #settle(item: Item, json: ResultJson): void {
    const { write } = item.operation;
    if (!json.error || json.error.code === "not_found") {
      write?.succeed(json.receipt);
      item.resolve(resultOfValues(json.values, json.context ?? ""));
      return;
    }
    const error = errorOf(json.error);
    write?.fail(error);
    noteOutcome(item.operation, error.mayBeStored);
    const answerWasFull = item.operation.op === "get" && error.code === "too_large" && this.#pending.length > 1;
    if (answerWasFull) {
      const alone = new Batch(this.cluster, this.rowsPath, this.options, 1);
      alone.add(item);
      void alone.run();
    } else if (isTemporary(error)) {
      this.#errors.set(item, error);
    } else {
      write?.giveUp();
      item.reject(withOutcome(error, item.operation.mayBeStored));
    }
  }
}

function noteOutcome(operation: Operation, unknown: boolean | undefined): void {
  if (unknown && operation.op !== "get") operation.mayBeStored = true;
}

/** One malformed operation spoils a batch, and a proxy may refuse its path or its size. */
function mayConcernOnlyBatch(error: unknown): boolean {
  if (!(error instanceof DynamoError)) return true;
  return !(error instanceof UnavailableError) && error.code !== "aborted" && error.code !== "unauthenticated";
}

/** Copies an error, because the outcome differs between the operations of a batch. */
function withOutcome(error: DynamoError, mayBeStored: boolean): DynamoError {
  const copy = new (error.constructor as typeof DynamoError)(error.message, error.code, { mayBeStored, cause: error.cause });
  copy.fallbacksOnly = error.fallbacksOnly;
  copy.requestId = error.requestId;
  return copy;
}
