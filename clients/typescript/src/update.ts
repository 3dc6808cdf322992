import { InvalidRequestError } from "./errors.js";
import type { WriteOptions } from "./wire.js";

export interface UpdateOptions {
  /** Without `ttlMs` and `expires`, the key keeps its expiry. `false` removes it. */
  keepTtl?: boolean;
}

/** Decides when the value of one update expires. */
export class UpdateExpiry {
  readonly #keeps: boolean;
  #kept: string | undefined;
  #refused: string | undefined;

  constructor(private readonly options: UpdateOptions & Pick<WriteOptions, "ttlMs" | "expires">) {
    this.#keeps = options.keepTtl !== false && options.ttlMs === undefined && options.expires === undefined;
  }

  /** Returns the option `expires` of the write, after a read that has found an expiry. */
  after(expiry: string | undefined): Date | undefined {
    this.#kept = this.#keeps ? expiry : undefined;
    return this.#kept ? new Date(this.#kept) : this.options.expires;
  }

  /** Reports whether the write may have failed because the key has expired since the read. That is true once for each expiry. */
  mayHavePassed(error: unknown): boolean {
    const isRefusal = error instanceof InvalidRequestError && !error.mayBeStored;
    if (!isRefusal || !this.#kept || this.#kept === this.#refused) return false;
    this.#refused = this.#kept;
    return true;
  }
}
