import type { Data } from "./bytes.js";

/** A failed request. */
export class DynamoError extends Error {
  override name = "DynamoError";
  /** A node's error code, or network, http, aborted, inexact, locked or lock_lost. */
  readonly code: string;
  /** True if any attempt of a write had the outcome unknown. */
  mayBeStored: boolean;
  /** True if no owner of the key has answered, so that it is unknown whether the key exists. Writes are still possible. */
  fallbacksOnly = false;
  requestId: string | undefined;

  constructor(message: string, code: string, options: { mayBeStored?: boolean; cause?: unknown } = {}) {
    super(message, options);
    this.code = code;
    this.mayBeStored = options.mayBeStored ?? false;
  }
}

/** A temporary failure of the network or the cluster. */
export class UnavailableError extends DynamoError {
  override name = "UnavailableError";
}

/** A key, value, context or option is invalid or too large. */
export class InvalidRequestError extends DynamoError {
  override name = "InvalidRequestError";
}

/** The user is unknown, or lacks a right. */
export class AccessError extends DynamoError {
  override name = "AccessError";
}

/** The key whose TTL was read or changed does not exist. */
export class NotFoundError extends DynamoError {
  override name = "NotFoundError";
}

/** The key has another type, or is not a number. */
export class WrongTypeError extends DynamoError {
  override name = "WrongTypeError";
}

/** A guarded key does not have the expected version. */
export class ConditionFailedError extends DynamoError {
  override name = "ConditionFailedError";
}

/** Another client holds the lock. */
export class LockedError extends DynamoError {
  override name = "LockedError";
}

/** The lock could not be renewed in time, or its key was deleted or replaced. */
export class LockLostError extends DynamoError {
  override name = "LockLostError";
}

/** Some requests of a batch have failed. `errors` has their keys; all others have succeeded. */
export class BatchError extends DynamoError {
  override name = "BatchError";
  errors = new Map<Data, DynamoError>();
}

export interface ErrorJson {
  code: string;
  message: string;
  outcome?: string;
  acknowledged?: number;
  required?: number;
  request_id?: string;
}

const CLASSES: [typeof DynamoError, string[]][] = [
  [UnavailableError, ["quorum", "timeout", "overloaded", "not_ready", "stopped", "wrong_clock", "stale", "no_majority"]],
  [InvalidRequestError, ["invalid_request", "invalid_context", "too_large"]],
  [AccessError, ["unauthenticated", "forbidden"]],
  [WrongTypeError, ["wrong_type", "not_a_number"]],
  [NotFoundError, ["not_found"]],
  [ConditionFailedError, ["condition_failed"]],
];

/** Converts a node's error. The HTTP status classifies the codes of later releases. */
export function errorOf(json: ErrorJson, status = 0): DynamoError {
  const known = CLASSES.find(([, codes]) => codes.includes(json.code))?.[0];
  const Kind = known ?? ([502, 503, 504].includes(status) ? UnavailableError : DynamoError);
  const error = new Kind(json.message, json.code, { mayBeStored: json.outcome === "unknown" });
  const hadQuorum = Boolean(json.required) && (json.acknowledged ?? 0) >= (json.required ?? 0);
  error.fallbacksOnly = json.code === "quorum" && hadQuorum && !error.mayBeStored;
  error.requestId = json.request_id;
  return error;
}

/** Ignores that a key may or may not exist. This suits a read before a write that must stay possible. */
export function ignoreFallbacksOnly(error: DynamoError): undefined {
  if (!error.fallbacksOnly) throw error;
}

/** Reports whether another attempt is worthwhile. A node that reaches only fallbacks still serves writes, so the client stays there. */
export function isTemporary(error: unknown): boolean {
  return error instanceof UnavailableError && !error.fallbacksOnly;
}

export function aborted(signal: AbortSignal, mayBeStored: boolean): DynamoError {
  return new DynamoError("the request was aborted", "aborted", { mayBeStored, cause: signal.reason });
}
