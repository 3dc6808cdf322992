import { type Data, percentEncode, toText } from "./bytes.js";
import { DynamoError, type ErrorJson, errorOf, InvalidRequestError, UnavailableError } from "./errors.js";
import type { Head } from "./transport.js";
import type { Attempts } from "./writes.js";

/** What ends a request early. */
export interface Limits {
  /** Ends the request with the code "aborted". */
  signal?: AbortSignal | undefined;
  /** Replaces the client's time limit. */
  timeoutMs?: number | undefined;
}

export interface WaitOptions extends Limits {
  /** Limits the wait for a change. */
  waitMs?: number | undefined;
}

/** The options of each request. The nodes' settings are the defaults. */
export interface Options extends Limits {
  r?: number | undefined;
  w?: number | undefined;
  quorum?: "sloppy" | "strict" | "local" | "each" | undefined;
}

export interface WriteOptions extends Options {
  ttlMs?: number | undefined;
  expires?: Date | undefined;
}

export type Query = Record<string, Data | number | bigint | boolean | undefined>;

export interface Request extends Limits {
  method: "GET" | "PUT" | "POST" | "DELETE";
  path: string;
  query?: Query;
  headers?: Record<string, string | undefined>;
  body?: Data | undefined;
  /** Where the request waits for its turn; by default with all other requests. */
  queue?: "locks" | "none";
  /** The request must not be retried after the outcome unknown. */
  once?: boolean;
  /** The caller prefers the outcome unknown to a wait beyond the time of one attempt. */
  urgent?: boolean;
  /** not_found is a reply, not an error. */
  missingOk?: boolean;
  /** What the node may need beyond the time of a simple request. */
  extraMs?: number;
  /** Throws UnavailableError to ask for a retry. */
  accept?: (reply: Reply) => void;
  /** An attempt had the outcome unknown. */
  mayBeStored?: boolean;
  /** For repeatable writes of ordinary keys and rows. */
  attempts?: Attempts | undefined;
}

/** Reports whether a node has answered, and not a proxy or another server. */
export function isFromNode(head: Head): boolean {
  return Boolean(head.header("dynamo-request-id") ?? head.header("dynamo-context"));
}

export class Reply {
  constructor(
    private readonly head: Head,
    readonly body: Uint8Array,
  ) {}

  get status(): number {
    return this.head.status;
  }

  get isSuccess(): boolean {
    return isFromNode(this.head) && (this.status <= 300 || this.status === 304);
  }

  get isMissing(): boolean {
    return this.#nodeError()?.code === "not_found";
  }

  get context(): string | undefined {
    return this.head.header("dynamo-context");
  }

  get receipt(): string | undefined {
    return this.head.header("dynamo-receipt");
  }

  get expiry(): string | undefined {
    return this.head.header("dynamo-expires");
  }

  get etag(): string | undefined {
    return this.head.header("etag");
  }

  get version(): bigint {
    return BigInt(String(this.etag).replace(/^W\/|"/g, ""));
  }

  json<T>(): T {
    return JSON.parse(toText(this.body));
  }

  error(): DynamoError {
    const { status } = this;
    const json = this.#nodeError();
    if (typeof json?.code === "string") return errorOf(json, status);
    const sender = isFromNode(this.head) ? "" : " from a server that is not a node";
    const Kind = status < 400 || [502, 503, 504].includes(status) ? UnavailableError : DynamoError;
    const refused = status >= 400 && status < 500; // otherwise a proxy may have passed the request on
    return new Kind(`HTTP status ${status}${sender}: ${toText(this.body.subarray(0, 200))}`, "http", { mayBeStored: !refused });
  }

  #nodeError(): ErrorJson | undefined {
    try {
      return isFromNode(this.head) ? this.json<{ error?: ErrorJson }>().error : undefined;
    } catch {
      return undefined; // a proxy has replaced the body
    }
  }
}

/** Reports whether a name is "." or "..". fetch removes these from a path, even if they are percent-encoded. */
export function isDots(name: Data): boolean {
  return name.length <= 2 && /^\.\.?$/.test(percentEncode(name));
}

export function pathOf(route: string, name: Data): string {
  if (isDots(name)) throw new InvalidRequestError('only plain values and rows can be named "." or ".."', "invalid_request");
  return `/v1/${route}/${percentEncode(name)}`;
}

export function duration(ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : `${Math.ceil(ms)}ms`;
}

/** Returns a TTL as nodes expect it. It refuses one that `duration` would round up to a millisecond. */
export function ttlOf(ms: number | undefined): string | undefined {
  if (ms === undefined || ms >= 1) return duration(ms);
  throw new InvalidRequestError(`ttlMs is ${ms}; it must be at least 1 millisecond`, "invalid_request");
}

/** Returns a request with the caller's options, and with further parameters. */
export function requestOf(method: Request["method"], path: string, options: WriteOptions, more?: Query): Request {
  const { r, w, quorum, ttlMs, expires, signal, timeoutMs } = options;
  const query = { r, w, quorum, ttl: ttlOf(ttlMs), expires: expires?.toISOString(), ...more };
  return { method, path, query, signal, timeoutMs };
}

export function encodeQuery(query: Query | undefined): string {
  let text = "";
  for (const name in query) {
    const value = query[name];
    if (value !== undefined)
      text += `${text ? "&" : "?"}${name}=${percentEncode(typeof value === "object" ? value : String(value))}`;
  }
  return text;
}
