import { Attempt } from "./attempt.js";
import { aborted } from "./errors.js";
import { isNode } from "./runtime.js";
import type { Head, Transport } from "./transport.js";
import { fetchTransport } from "./transport-fetch.js";
import { httpTransport } from "./transport-http.js";
import { encodeQuery, isFromNode, type Query, Reply, type Request } from "./wire.js";
import { NodeClock } from "./writes.js";

/** One HTTP request to one node. Without an answer, it has no `status` and no `requestId`. */
export interface RequestReport {
  method: string;
  path: string;
  node: string;
  durationMs: number;
  status: number | undefined;
  /** As in the node's log. */
  requestId: string | undefined;
  error: unknown;
}

export interface NodeOptions {
  /** Sends all requests, for example to add a client certificate. It must not retry. */
  fetch?: typeof fetch;
  /** Is called after each HTTP request, for logs and traces. */
  onRequest?: ((report: RequestReport) => void) | undefined;
}

/** Sends single HTTP requests to one node. */
export class Node {
  readonly url: URL;
  /** performance.now() of the latest answer since the latest failure. */
  answered = -Infinity;
  readonly clock = new NodeClock();
  readonly transport: Transport;
  /** A browser asks this node before it sends a header. */
  readonly #isCrossOrigin: boolean;
  /** The latest answer since the latest failure had the header Dynamo-Clock. */
  #showsClock = false;
  readonly #onRequest: NodeOptions["onRequest"];
  readonly #authorization: string | undefined;

  constructor(address: string, authorization: string | undefined, options: NodeOptions) {
    this.url = new URL(address.includes("://") ? address : `http://${address}${/:\d+\/?$/.test(address) ? "" : ":7171"}`);
    if (!/^https?:$/.test(this.url.protocol) || this.url.href !== `${this.url.origin}/`) {
      throw new TypeError("an address must look like host:7171 or https://host:7171");
    }
    const isPrivate = this.url.protocol === "https:" || /^(localhost|127(\.\d+){3}|\[::1\])$/.test(this.url.hostname);
    if (authorization && !isPrivate) throw new TypeError("a secret is sent to other machines only with TLS; use https://");
    this.transport = isNode && !options.fetch ? httpTransport(this.url) : fetchTransport(this.url, options.fetch ?? fetch);
    this.#onRequest = options.onRequest;
    this.#authorization = authorization;
    this.#isCrossOrigin = !isNode && (globalThis.location?.origin ?? this.url.origin) !== this.url.origin;
  }

  /** Reports whether the headers of `Attempts` can be sent. Release 0.9 forbids them to pages; later ones show pages their clock. */
  get acceptsAttempts(): boolean {
    return !this.#isCrossOrigin || this.#showsClock;
  }

  /** Forgets what the node's answers have shown, and closes the idle connections. */
  noteFailure(): void {
    this.answered = -Infinity;
    this.#showsClock = false;
    this.transport.closeIdle();
  }

  /** Sends a request, with `more` headers for this attempt, and throws unless a node reports success. */
  async exchange(request: Request, silenceMs: number, query = request.query, more?: Request["headers"]): Promise<Reply> {
    const began = performance.now();
    const attempt = this.#begin(request, query, silenceMs, more);
    let head: Head | undefined;
    let failure: unknown;
    try {
      head = await attempt.head();
      const reading = Number(head.header("dynamo-clock")) || undefined;
      if (reading) this.clock.read(reading);
      request.attempts?.noteAnswer(this.clock, reading);
      const reply = new Reply(head, await attempt.readAll());
      this.answered = performance.now();
      this.#showsClock = reading !== undefined;
      if (!reply.isSuccess && !(request.missingOk && reply.isMissing)) throw reply.error();
      return reply;
    } catch (error) {
      failure = error;
      throw error;
    } finally {
      attempt.end();
      this.#report(request, began, head, failure);
    }
  }

  /** Sends a request, and yields the parts of a node's successful answer as they arrive. */
  async *stream(request: Request, silenceMs: number): AsyncGenerator<Uint8Array, void> {
    const began = performance.now();
    const attempt = this.#begin(request, request.query, silenceMs);
    let head: Head | undefined;
    let failure: unknown;
    try {
      head = await attempt.head();
      if (head.status !== 200 || !isFromNode(head)) throw new Reply(head, await attempt.readAll()).error();
      for (let part = await attempt.read(); part; part = await attempt.read()) yield part;
    } catch (error) {
      failure = error;
      throw error;
    } finally {
      attempt.end();
      this.#report(request, began, head, failure);
    }
  }

  #begin(request: Request, query: Query | undefined, silenceMs: number, more?: Request["headers"]): Attempt {
    const { method, path, body, signal } = request;
    if (signal?.aborted) throw aborted(signal, false);
    const headers: Record<string, string> = this.#authorization ? { Authorization: this.#authorization } : {};
    for (const given of [request.headers, more]) {
      for (const name in given) {
        if (given[name]) headers[name] = given[name];
      }
    }
    const target = path + encodeQuery(query);
    return new Attempt(this.transport, { method, target, headers, body }, this.url.host, silenceMs, signal);
  }

  #report({ method, path }: Request, began: number, head: Head | undefined, error: unknown): void {
    if (!this.#onRequest) return;
    const durationMs = performance.now() - began;
    const requestId = head?.header("dynamo-request-id");
    try {
      this.#onRequest({ method, path, node: this.url.host, durationMs, status: head?.status, requestId, error });
    } catch (cause) {
      console.error("dynamo-kv: onRequest has failed:", cause); // it must not hide the outcome of a write
    }
  }
}
