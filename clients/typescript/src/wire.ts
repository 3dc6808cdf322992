import { type Data, percentEncode, toText } from "./bytes.js";
import { type DynamoError, type ErrorJson, errorOf, InvalidRequestError } from "./errors.js";

/** The options of each request. The nodes' settings are the defaults. */
export interface Options {
  r?: number | undefined;
  w?: number | undefined;
  quorum?: "sloppy" | "strict" | "local" | "each" | undefined;
  /** Ends the request with the code "aborted". */
  signal?: AbortSignal | undefined;
}

export interface WriteOptions extends Options {
  ttlMs?: number | undefined;
  expires?: Date | undefined;
}

export type Query = Record<string, Data | number | bigint | boolean | undefined>;

export interface Request {
  method: "GET" | "PUT" | "POST" | "DELETE";
  path: string;
  query?: Query;
  headers?: Record<string, string | undefined>;
  body?: Data | undefined;
  signal?: AbortSignal | undefined;
  /** The request must not be retried after the outcome unknown. */
  once?: boolean;
  /** not_found is a reply, not an error. */
  missingOk?: boolean;
  /** What the node may need beyond the time of a simple request. */
  extraMs?: number;
  /** Throws UnavailableError to ask for a retry. */
  accept?: (reply: Reply) => void;
  /** An attempt had the outcome unknown. */
  mayBeStored?: boolean;
}

export class Reply {
  constructor(
    readonly status: number,
    readonly headers: Headers,
    readonly body: Uint8Array,
  ) {}

  get context(): string | undefined {
    return this.headers.get("Dynamo-Context") ?? undefined;
  }

  get version(): bigint {
    return BigInt(String(this.headers.get("ETag")).replace(/^W\/|"/g, ""));
  }

  json<T>(): T {
    return JSON.parse(toText(this.body));
  }

  error(): DynamoError {
    try {
      const { error } = this.json<{ error: ErrorJson }>();
      if (typeof error.code === "string") return errorOf(error, this.status);
    } catch {
      // A proxy has answered, and may have passed the request on.
    }
    const message = `HTTP status ${this.status}: ${toText(this.body.subarray(0, 200))}`;
    return errorOf({ code: "http", message, outcome: this.status >= 500 ? "unknown" : "not_written" }, this.status);
  }
}

/** Reports whether a name is "." or "..". fetch removes these from a path, even if they are percent-encoded. */
export function isDots(name: Data): boolean {
  return name.length <= 2 && /^\.\.?$/.test(percentEncode(name));
}

export function pathOf(route: string, name: Data): string {
  if (isDots(name))
    throw new InvalidRequestError('with fetch, only plain values and rows can be named "." or ".."', "invalid_request");
  return `/v1/${route}/${percentEncode(name)}`;
}

export function duration(ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : `${Math.ceil(ms)}ms`;
}

export function queryOf(options: WriteOptions): Query {
  if ("ttl" in options) throw new TypeError("the option ttl is unknown; use ttlMs");
  const { r, w, quorum, ttlMs, expires } = options;
  return { r, w, quorum, ttl: duration(ttlMs), expires: expires?.toISOString() };
}

export function encodeQuery(query: Query): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined);
  return given.map(([name, value]) => `${name}=${percentEncode(typeof value === "object" ? value : String(value))}`).join("&");
}
