// Failover and retries, by the table "What may be retried" in docs/errors.md.

import { toBase64 } from "./bytes.js";
import { DynamoError, UnavailableError } from "./errors.js";
import { aborted, Node } from "./node.js";
import { duration, type Query, type Reply, type Request } from "./wire.js";

export interface ClientOptions {
  user?: string | undefined;
  secret?: string | undefined;
  /** Limits a request with all its retries; 5,000 by default. */
  timeoutMs?: number;
  /** After this time without an answer, the client asks the next node; 1,500 by default. */
  attemptTimeoutMs?: number;
  /** With false, the client tries the addresses in the given order. */
  shuffle?: boolean;
  /** Replaces the global fetch, for example to add a client certificate. It must not retry. */
  fetch?: typeof fetch;
}

const MAX_NODE_TIMEOUT_MS = 60_000; // the most that nodes accept
const NODE_SHARE = 2 / 3; // of an attempt's time, so that the node can report its timeout and the outcome
const MIN_ATTEMPT_MS = 50; // a shorter attempt would only hide the previous error
const PROBE_AFTER_MS = 5000; // without an answer, a node must answer a probe before it gets an unrepeatable write
const OLD_RELEASE_MS = 60_000; // how long a node is assumed not to know the parameter context
const BYTES_PER_MS = 1024; // a body extends the time limits by a second for each MiB
const MAX_TIMER_MS = 2 ** 31 - 1; // a longer timer would fire at once

/** Returns a pause that doubles from 20 ms to 1 s. */
export function backoff(failures: number): number {
  return Math.min(1000, 20 * 2 ** failures) * (0.5 + Math.random() / 2);
}

/** Waits for a time, or until the signal is aborted. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const wake = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", wake);
      resolve();
    };
    const timer = setTimeout(wake, signal?.aborted ? 0 : Math.min(ms, MAX_TIMER_MS));
    signal?.addEventListener("abort", wake);
  });
}

/** Sends all requests to the first node. A node that fails becomes the last one. */
export class Cluster {
  readonly nodes: [Node, ...Node[]];
  readonly timeoutMs: number;
  readonly #attemptMs: number;

  constructor(addresses: readonly string[], options: ClientOptions) {
    const { user, secret, timeoutMs = 5000, attemptTimeoutMs = 1500, shuffle = true } = options;
    // A node refuses the writes that have waited for it only if it was frozen for a second.
    if (!(timeoutMs > 0 && attemptTimeoutMs >= 1000))
      throw new RangeError("timeoutMs must be above 0, and attemptTimeoutMs at least 1000");
    if ((user === undefined) !== (secret === undefined)) throw new TypeError("pass both user and secret, or neither");
    const authorization = user && `Basic ${toBase64(`${user}:${secret}`)}`;
    const nodes: Node[] = [];
    for (const address of addresses) {
      const place = shuffle ? Math.floor(Math.random() * (nodes.length + 1)) : nodes.length;
      nodes.splice(place, 0, new Node(address.trim(), options.fetch ?? fetch, authorization));
    }
    const [first, ...others] = nodes;
    if (!first) throw new TypeError("the client needs at least one address");
    this.nodes = [first, ...others];
    this.timeoutMs = Math.min(timeoutMs, MAX_TIMER_MS / 2);
    this.#attemptMs = attemptTimeoutMs;
  }

  demote(node: Node): void {
    this.nodes.push(...this.nodes.splice(this.nodes.indexOf(node), 1));
    node.answered = -Infinity;
  }

  /** Runs a request. `timeoutMs` and `attemptMs` can shorten the client's time limits. */
  async call(request: Request, timeoutMs = Infinity, attemptMs = Infinity): Promise<Reply> {
    const extra = (request.extraMs ?? 0) + (request.body?.length ?? 0) / BYTES_PER_MS;
    const deadline = performance.now() + Math.min(timeoutMs, this.timeoutMs + 2 * extra);
    let patience = Math.min(attemptMs, this.#attemptMs) + extra;
    for (let failures = 1; ; failures++) {
      const node = this.nodes[0];
      try {
        return await this.#try(node, request, patience, deadline);
      } catch (error) {
        if (!(error instanceof DynamoError)) throw error;
        request.mayBeStored ||= error.mayBeStored && request.method !== "GET";
        error.mayBeStored = request.mayBeStored;
        if (!(error instanceof UnavailableError)) throw error;
        this.demote(node);
        const allFailed = failures % this.nodes.length === 0;
        const pause = allFailed ? backoff(failures / this.nodes.length) : 0;
        if (allFailed && error.code === "timeout") patience *= 2; // the nodes may just be slow
        const couldRunTwice = request.once && request.mayBeStored;
        if (couldRunTwice || performance.now() + pause + MIN_ATTEMPT_MS > deadline) throw error;
        await sleep(pause, request.signal);
      }
    }
  }

  async #try(node: Node, request: Request, patience: number, deadline: number): Promise<Reply> {
    if (request.signal?.aborted) throw aborted(request.signal, false);
    const left = () => Math.max(MIN_ATTEMPT_MS, deadline - performance.now());
    if (request.once && performance.now() - node.answered > PROBE_AFTER_MS) {
      await probe(node, Math.min(patience, left()), request.signal);
    }
    const limit = request.once ? left() : Math.min(patience, left()); // without a retry, giving up early gains nothing
    // Browsers cache a preflight for each URL, so the parameter should rarely change.
    const share = Math.min(limit * NODE_SHARE, MAX_NODE_TIMEOUT_MS);
    const query: Query = { ...request.query, timeout: duration(Number(share.toPrecision(2))) };
    if (performance.now() - node.refusedContext < OLD_RELEASE_MS) query.context = undefined;
    const reply = await node.exchange({ ...request, query }, limit);
    if (reply.status <= 300 || reply.status === 304) {
      request.accept?.(reply);
      return reply;
    }
    const error = reply.error();
    if (error.code === "not_found" && request.missingOk) return reply;
    if (query.context === false && error.message.includes('parameter "context" is unknown')) {
      node.refusedContext = performance.now(); // release 0.4
      return this.#try(node, request, patience, deadline);
    }
    throw error;
  }

  /** Yields the entries of all pages. */
  async *pages<T>(request: Request, field: "keys" | "rows", limit = Infinity): AsyncGenerator<T, void> {
    let cursor: string | undefined;
    for (let left = limit; left > 0; ) {
      const reply = await this.call({ ...request, query: { ...request.query, cursor, limit: left < 1000 ? left : undefined } });
      const page = reply.json<{ keys?: T[]; rows?: T[]; cursor?: string }>();
      const entries = page[field] ?? [];
      yield* entries;
      if (!page.cursor) return;
      cursor = page.cursor;
      left -= entries.length;
    }
  }
}

async function probe(node: Node, limitMs: number, signal: AbortSignal | undefined): Promise<void> {
  try {
    await node.exchange({ method: "GET", path: "/health", signal }, limitMs);
  } catch (error) {
    if (error instanceof DynamoError) error.mayBeStored = false;
    throw error;
  }
}
