import { DynamoError, UnavailableError } from "./errors.js";
import { encodeQuery, Reply, type Request } from "./wire.js";

/** Sends single HTTP requests to one node. */
export class Node {
  readonly url: URL;
  /** performance.now() of the latest answer since the latest failure. */
  answered = -Infinity;
  /** performance.now() at which the node did not know the parameter context. */
  refusedContext = -Infinity;
  readonly #fetch: typeof fetch;
  readonly #authorization: string | undefined;

  constructor(address: string, send: typeof fetch, authorization: string | undefined) {
    this.url = new URL(address.includes("://") ? address : `http://${address}${/:\d+\/?$/.test(address) ? "" : ":7171"}`);
    if (!/^https?:$/.test(this.url.protocol) || this.url.href !== `${this.url.origin}/`) {
      throw new TypeError("an address must look like host:7171 or https://host:7171");
    }
    const isPrivate = this.url.protocol === "https:" || /^(localhost|127(\.\d+){3}|\[::1\])$/.test(this.url.hostname);
    if (authorization && !isPrivate) throw new TypeError("a secret is sent to other machines only with TLS; use https://");
    this.#fetch = (url, init) => send(url, init); // browsers refuse to run fetch as a method of another object
    this.#authorization = authorization;
  }

  async exchange(request: Request, silenceMs: number): Promise<Reply> {
    const reply = await collect(await this.open(request, silenceMs));
    this.answered = performance.now();
    return reply;
  }

  /** Sends a request, which fails if the node is silent for too long. The caller must iterate over the parts. */
  async open(request: Request, silenceMs: number): Promise<Stream> {
    const headers = new Headers();
    for (const [name, value] of Object.entries({ ...request.headers, Authorization: this.#authorization })) {
      if (value) headers.set(name, value);
    }
    const url = `${this.url.origin}${request.path}?${encodeQuery(request.query ?? {})}`;
    const controller = new AbortController();
    const abort = () => controller.abort();
    const limited = async <T>(step: () => Promise<T>): Promise<T> => {
      const timer = setTimeout(abort, silenceMs);
      request.signal?.addEventListener("abort", abort);
      try {
        request.signal?.throwIfAborted();
        return await step();
      } catch (cause) {
        throw request.signal?.aborted ? aborted(request.signal, true) : this.#failure(cause, controller.signal.aborted);
      } finally {
        clearTimeout(timer);
        request.signal?.removeEventListener("abort", abort);
      }
    };
    const body = (request.body ?? null) as BodyInit | null;
    // Without no-store, a browser lets a request wait for others with the same URL.
    const init: RequestInit = { method: request.method, headers, body, signal: controller.signal, cache: "no-store" };
    const response = await limited(() => this.#fetch(url, init));
    async function* parts() {
      const reader = response.body?.getReader();
      try {
        while (reader) {
          const { done, value } = await limited(() => reader.read());
          if (done) return;
          yield value;
        }
      } finally {
        reader?.cancel().catch(() => {}); // it only repeats the error of a read
      }
    }
    return { response, parts: parts() };
  }

  #failure(cause: unknown, timedOut: boolean): DynamoError {
    // Node.js says why fetch has failed. Browsers do not, so there each request may have been sent.
    const detail = (cause as { cause?: { code?: string; syscall?: string; message?: string } } | undefined)?.cause;
    const unsent = detail?.code === "ECONNREFUSED" || ["connect", "getaddrinfo"].includes(detail?.syscall ?? "");
    const message = `${this.url.host}: ${timedOut ? "timed out" : detail?.message || detail?.code || cause}`;
    return new UnavailableError(message, timedOut ? "timeout" : "network", { mayBeStored: !unsent, cause });
  }
}

export interface Stream {
  response: Response;
  parts: AsyncIterable<Uint8Array>;
}

export async function collect({ response, parts }: Stream): Promise<Reply> {
  const all = [];
  for await (const part of parts) all.push(part);
  const body = new Uint8Array(all.reduce((size, part) => size + part.length, 0));
  let at = 0;
  for (const part of all) {
    body.set(part, at);
    at += part.length;
  }
  return new Reply(response.status, response.headers, body);
}

export function aborted(signal: AbortSignal, mayBeStored: boolean): DynamoError {
  return new DynamoError("the request was aborted", "aborted", { mayBeStored, cause: signal.reason });
}
