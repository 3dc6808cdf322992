// Failover and retries, by the table "What may be retried" in docs/errors.md.

import { toBase64, uniqueId } from "./bytes.js";
import { aborted, DynamoError, isTemporary, UnavailableError } from "./errors.js";
import { Node, type NodeOptions } from "./node.js";
import { KeyOrder } from "./order.js";
import { LockQueues, Queue } from "./queue.js";
import { sleep } from "./runtime.js";
import { duration, type Query, type Reply, type Request } from "./wire.js";
import { Attempts, Memory, type Write } from "./writes.js";

export interface ClientOptions extends NodeOptions {
  user?: string | undefined;
  secret?: string | undefined;
  /** Limits a request with all its retries; 5,000 by default. */
  timeoutMs?: number;
  /** After this time without an answer, the client asks the next node; 1,500 by default. */
  attemptTimeoutMs?: number;
  /** With false, the client tries the addresses in the given order. */
  shuffle?: boolean;
  /** Further HTTP requests wait for their turn; 32 by default. */
  maxInFlight?: number;
}

const MAX_NODE_TIMEOUT_MS = 60_000; // the most that nodes accept
const NODE_SHARE = 2 / 3; // of an attempt's time, so that the node can report its timeout and the outcome
const MIN_ATTEMPT_MS = 50; // a shorter attempt would only hide the previous error
const PROBE_AFTER_MS = 5000; // without an answer, a node must answer a probe before it gets an unrepeatable write
const BYTES_PER_MS = 1024; // a body extends the time limits by a second for each MiB
const RETURN_EVERY_MS = 5000; // how often the client checks whether a node that it has left is back
const LONG_POLL_MS = 2000; // short, so that a waiter soon notices a frozen node

/** Returns a pause that doubles from 20 ms to 1 s. */
export function backoff(failures: number): number {
  return Math.min(1000, 20 * 2 ** failures) * (0.5 + Math.random() / 2);
}

/** Sends all requests to the first node. A node that fails becomes the last one, until it is back. */
export class Cluster {
  nodes: [Node, ...Node[]];
  readonly timeoutMs: number;
  readonly order: KeyOrder;
  readonly memory = new Memory();
  readonly lockQueues = new LockQueues();
  readonly #attemptMs: number;
  /** The order of the nodes without failures. */
  readonly #preferred: Node[];
  /** Held locks have their own queue, so that a flood of requests does not delay their renewals. */
  readonly #queues: { requests: Queue; locks: Queue };
  /** performance.now() of the latest final answer to a request of a queue. */
  #served = -Infinity;
  /** performance.now() of the next check of preferred nodes. */
  #returnAt = Infinity;
  #closing = new AbortController();

  constructor(addresses: readonly string[], options: ClientOptions) {
    const { user, secret, timeoutMs = 5000, attemptTimeoutMs = 1500, shuffle = true, maxInFlight = 32 } = options;
    // A node refuses the writes that have waited for it only if it was frozen for a second.
    if (!(timeoutMs > 0 && attemptTimeoutMs >= 1000))
      throw new RangeError("timeoutMs must be above 0, and attemptTimeoutMs at least 1000");
    if (!(maxInFlight >= 1)) throw new RangeError(`maxInFlight is ${maxInFlight}; it must be at least 1`);
    if ((user === undefined) !== (secret === undefined)) throw new TypeError("pass both user and secret, or neither");
    const authorization = user && `Basic ${toBase64(`${user}:${secret}`)}`;
    const nodes: Node[] = [];
    for (const address of addresses) {
      const place = shuffle ? Math.floor(Math.random() * (nodes.length + 1)) : nodes.length;
      nodes.splice(place, 0, new Node(address.trim(), authorization, options));
    }
    const [first, ...others] = nodes;
    if (!first) throw new TypeError("the client needs at least one address");
    this.nodes = [first, ...others];
    this.timeoutMs = Number(timeoutMs);
    this.order = new KeyOrder(this.timeoutMs);
    this.#attemptMs = attemptTimeoutMs;
    this.#preferred = nodes;
    this.#queues = { requests: new Queue(maxInFlight), locks: new Queue(maxInFlight) };
  }

  /** Is aborted by the next `close`. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  close(): void {
    this.#closing.abort();
    this.#closing = new AbortController();
    for (const node of this.nodes) node.transport.closeIdle();
  }

  demote(node: Node): void {
    this.nodes.push(...this.nodes.splice(this.nodes.indexOf(node), 1));
    this.#returnAt = performance.now() + RETURN_EVERY_MS;
    node.noteFailure();
  }

  /** Runs a request for a single write, which has called `recall`, and remembers its outcome. */
  async write(request: Request, write: Write): Promise<Reply> {
    request.headers = { ...request.headers, "Idempotency-Key": write.id };
    request.attempts = new Attempts([write], false);
    try {
      const reply = await this.call(request);
      write.succeed(reply.receipt);
      return reply;
    } catch (error) {
      write.giveUp();
      throw error;
    }
  }

  /** Runs a request when it has its turn. `deadline` and `attemptMs` can shorten the time limits. */
  async call(request: Request, deadline = Infinity, attemptMs = Infinity): Promise<Reply> {
    const began = performance.now();
    const extra = extraMsOf(request);
    const patience = Math.min(attemptMs, this.#attemptMs) + extra;
    const timeoutMs = Number(request.timeoutMs ?? this.timeoutMs + 2 * extra);
    if (!(timeoutMs > 0)) throw new RangeError(`timeoutMs is ${request.timeoutMs}; it must be above 0`);
    if (began > this.#returnAt && this.nodes[0] !== this.#preferred[0]) void this.#returnToPreferred();
    if (request.queue === "none") return this.#retry(request, patience, began + timeoutMs);

    const latest = request.timeoutMs ? Math.min(deadline, began + timeoutMs) : deadline;
    const queue = this.#queues[request.queue ?? "requests"];
    if (await queue.enter(latest - began, request.signal)) {
      try {
        // Time in the queue counts only while the cluster answers no other request.
        const end = Math.min(latest, Math.max(began, this.#served) + timeoutMs);
        if (performance.now() < end) return await this.#retry(request, patience, end);
      } finally {
        queue.leave();
      }
    }
    const mayBeStored = request.mayBeStored ?? false;
    if (request.signal?.aborted) throw aborted(request.signal, mayBeStored);
    throw new UnavailableError("timed out behind other requests of this client", "timeout", { mayBeStored });
  }

  async #retry(request: Request, patience: number, deadline: number): Promise<Reply> {
    const { attempts } = request;
    if (attempts && attempts.pauseMs() > 0) await awaitUnanswered(request, attempts.pauseMs(), deadline);
    for (let failures = 0; ;) {
      const node = this.nodes[0];
      try {
        const reply = await this.#try(node, request, patience, deadline);
        this.#noteServed(request);
        return reply;
      } catch (error) {
        attempts?.fail(error);
        if (!(error instanceof DynamoError)) throw error;
        request.mayBeStored ||= error.mayBeStored && request.method !== "GET";
        error.mayBeStored = request.mayBeStored;
        if (!isTemporary(error)) {
          if (error.code !== "aborted") this.#noteServed(request);
          throw error;
        }
        let pause = Math.max(0, attempts?.pauseMs() ?? 0);
        if (!attempts?.wasOurFault(error)) {
          this.demote(node);
          failures++;
          const allFailed = failures % this.nodes.length === 0;
          if (allFailed) pause = Math.max(pause, backoff(failures / this.nodes.length));
          if (allFailed && error.code === "timeout") patience *= 2; // the nodes may just be slow
        }
        const couldRunTwice = request.once && request.mayBeStored;
        const outOfTime = performance.now() + pause + MIN_ATTEMPT_MS > deadline;
        if (couldRunTwice || outOfTime || attempts?.areUsedUp()) throw error;
        await sleep(pause, request.signal);
      }
    }
  }

  #noteServed(request: Request): void {
    if (request.queue !== "none") this.#served = performance.now();
  }

  async #try(node: Node, request: Request, patience: number, deadline: number): Promise<Reply> {
    const left = () => Math.max(MIN_ATTEMPT_MS, deadline - performance.now());
    // In a browser, only an answer shows whether the node allows the headers that number a write.
    const needsAnswer = request.once || (request.attempts && !node.acceptsAttempts);
    if (needsAnswer && performance.now() - node.answered > PROBE_AFTER_MS) {
      await probe(node, Math.min(patience, left()), request.signal);
    }
    const usesAllTime = request.once && !request.urgent; // without a retry, giving up early gains nothing
    const limit = usesAllTime ? left() : Math.min(patience, left());
    // Browsers cache a preflight for each URL, so the parameter should rarely change.
    const share = Math.min(limit * NODE_SHARE, MAX_NODE_TIMEOUT_MS);
    const query: Query = { timeout: duration(Number(share.toPrecision(2))), ...request.query };
    const headers = request.attempts?.begin(node.clock, share, extraMsOf(request));
    // A browser resends a request by itself if a reused connection breaks. By this ID, the node executes a guarded write only once.
    if (request.once) request.headers = { ...request.headers, "Dynamo-Request-Id": `once-${uniqueId()}` };
    const reply = await node.exchange(request, limit, query, node.acceptsAttempts ? headers : undefined);
    request.accept?.(reply);
    return reply;
  }

  /** Moves to the first preferred node that can serve all keys, so that clients spread evenly again. */
  async #returnToPreferred(): Promise<void> {
    this.#returnAt = performance.now() + RETURN_EVERY_MS;
    const health: Request = { method: "GET", path: "/health", query: { available: "all", filled: true }, signal: this.closing };
    for (const node of this.#preferred.slice(0, this.#preferred.indexOf(this.nodes[0]))) {
      if (await node.exchange(health, this.#attemptMs).catch(() => false)) {
        this.nodes = [node, ...this.#preferred.filter((other) => other !== node)];
        return;
      }
    }
  }

  /** Yields the pages of a list. With a limit, they have at most that many rows together. */
  async *pages<T>(request: Request, limit = Infinity): AsyncGenerator<T & { cursor?: string }, void> {
    for (let left = limit; left > 0;) {
      request.query = { ...request.query, limit: left < 1000 ? left : undefined };
      const page = (await this.call(request)).json<T & { rows?: unknown[]; cursor?: string }>();
      yield page;
      if (!page.cursor) return;
      request.query.cursor = page.cursor;
      left -= page.rows?.length ?? 0;
    }
  }

  /** Reads a key after each change, until it meets a condition. Returns nothing when `waitMs` is over. */
  async poll<T>(
    read: Request,
    decode: (reply: Reply) => T,
    condition: (state: T) => unknown,
    waitMs = Infinity,
  ): Promise<T | undefined> {
    const deadline = performance.now() + Number(waitMs);
    const request = { ...read, query: { ...read.query, wait: duration(LONG_POLL_MS) } }; // without an ETag, it does not wait
    for (;;) {
      const reply = await this.call(request);
      if (reply.status !== 304) {
        const state = decode(reply);
        if (await condition(state)) return state;
        request.headers = { ...read.headers, "If-None-Match": reply.etag ?? '"0"' };
      }
      request.extraMs = Math.min(deadline - performance.now(), LONG_POLL_MS);
      if (request.extraMs <= 0) return undefined;
      request.query.wait = duration(request.extraMs);
      request.timeoutMs = read.timeoutMs && read.timeoutMs + request.extraMs;
      request.queue = "none"; // it would keep the write that it waits for from being sent
    }
  }
}

function extraMsOf(request: Request): number {
  return (request.extraMs ?? 0) + (request.body?.length ?? 0) / BYTES_PER_MS;
}

/** Waits until no node can begin an earlier write of the request's keys that was left without an answer. */
async function awaitUnanswered(request: Request, pauseMs: number, deadline: number): Promise<void> {
  if (performance.now() + pauseMs > deadline) {
    const mayBeStored = request.mayBeStored ?? false;
    throw new UnavailableError("timed out behind earlier writes of the key", "timeout", { mayBeStored });
  }
  await sleep(pauseMs, request.signal);
}

async function probe(node: Node, limitMs: number, signal: AbortSignal | undefined): Promise<void> {
  try {
    await node.exchange({ method: "GET", path: "/health", signal }, limitMs);
  } catch (error) {
    if (!(error instanceof DynamoError)) throw error;
    error.mayBeStored = false;
    if (error.code === "network" || error.code === "timeout") throw error; // any answer will do: a proxy may hide this path
  }
}
