import { type Data, toBase64 } from "./bytes.js";
import { type Options, pathOf, type Request } from "./wire.js";
import type { Write } from "./writes.js";

/** A get, put or delete, which can be sent alone or in a batch. Its key and value are results of `snapshot`. */
export interface Operation {
  op: "get" | "put" | "delete";
  key: Data;
  value?: Data | undefined;
  seen?: string | undefined;
  context?: string | undefined;
  overwrite?: boolean | undefined;
  ttl?: string | undefined;
  expires?: string | undefined;
  /** The application's own. */
  idempotencyKey?: string | undefined;
  /** Is set when a put or delete has its turn. */
  write?: Write;
  /** An attempt had the outcome unknown. */
  mayBeStored: boolean;
}

type Json = Record<string, unknown>;

const METHODS = { get: "GET", put: "PUT", delete: "DELETE" } as const;

/** Returns the request for one operation. `rowsPath` is the path of its collection, if it has one. */
export function singleRequest(
  operation: Operation,
  rowsPath: string | undefined,
  { r, w, quorum, signal, timeoutMs }: Options,
): Request {
  const { op, key, value, seen, context, overwrite, ttl, expires, mayBeStored } = operation;
  return {
    method: METHODS[op],
    path: rowsPath ?? pathOf("kv", key),
    query: { r, w, quorum, row: rowsPath && key, overwrite, ttl, expires },
    headers: { "Dynamo-Seen": seen, "Dynamo-Context": context },
    body: value,
    missingOk: op === "get",
    signal,
    timeoutMs,
    mayBeStored,
  };
}

/** Returns an operation as an element of a batch. */
export function batchJson(operation: Operation, isRow: boolean): Json {
  const { op, key, value, seen, context, overwrite, ttl, expires, write } = operation;
  const receipts = write?.receipts.length ? write.receipts : undefined;
  const json: Json = { op, seen, context, overwrite, ttl, expires, idempotency_key: write?.id, receipts };
  setData(json, isRow ? "row" : "key", key);
  if (value !== undefined) setData(json, "value", value);
  return json;
}

function setData(json: Json, name: string, data: Data): void {
  if (typeof data === "string") json[name] = data;
  else json[`${name}_base64`] = toBase64(data);
}

/** Returns an upper bound for the bytes of an operation's data in a batch. JSON needs up to six for a character. */
export function sizeOf({ key, value = "", seen, context }: Operation): number {
  return 6 * key.length + (typeof value === "string" ? 6 : 2) * value.length + (seen ?? context ?? "").length;
}
