import { concat } from "./bytes.js";
import { aborted, type DynamoError, UnavailableError } from "./errors.js";
import { afterTurn, MAX_TIMER_MS, onAbort } from "./runtime.js";
import type { Exchange, Head, Outgoing, Transport } from "./transport.js";

/** One HTTP request, which fails if the node is silent for too long or the signal is aborted. The caller must call `end`. */
export class Attempt {
  readonly #exchange: Exchange;
  readonly #stopListening: (() => void) | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** performance.now() since which the caller waits for the node; undefined while it does not wait. */
  #silentSince: number | undefined;
  #timedOut = false;
  #complete = false;

  constructor(
    transport: Transport,
    request: Outgoing,
    private readonly host: string,
    private readonly silenceMs: number,
    private readonly signal: AbortSignal | undefined,
  ) {
    this.#exchange = transport.send(request, () => {
      this.#silentSince &&= performance.now();
    });
    this.#stopListening = onAbort(signal, () => this.#exchange.cancel());
  }

  head(): Promise<Head> {
    return this.#await(this.#exchange.head);
  }

  /** Returns the next part of the body, or nothing at its end. */
  read(): Promise<Uint8Array | undefined> {
    return this.#await(this.#exchange.read());
  }

  async readAll(): Promise<Uint8Array> {
    const parts = [];
    for (let part = await this.read(); part; part = await this.read()) parts.push(part);
    this.#complete = true;
    return concat(parts);
  }

  end(): void {
    clearTimeout(this.#timer);
    this.#stopListening?.();
    if (!this.#complete) this.#exchange.cancel();
  }

  async #await<T>(step: Promise<T>): Promise<T> {
    this.#silentSince = performance.now();
    if (!this.#timer) this.#checkAfter(this.silenceMs);
    try {
      return await step;
    } catch (cause) {
      throw this.#failure(cause);
    } finally {
      this.#silentSince = undefined;
    }
  }

  /** The check waits for the end of the turn: after a blocked event loop, timers run before the answers that have arrived. */
  #checkAfter(ms: number): void {
    this.#timer = setTimeout(afterTurn, Math.min(Math.ceil(ms), MAX_TIMER_MS), () => this.#check());
  }

  #check(): void {
    this.#timer = undefined;
    if (this.#silentSince === undefined) return;
    const left = this.#silentSince + this.silenceMs - performance.now();
    this.#timedOut = left <= 0;
    if (this.#timedOut) this.#exchange.cancel();
    else this.#checkAfter(left);
  }

  #failure(cause: unknown): DynamoError {
    const mayBeStored = this.#exchange.mayBeSent(cause);
    if (this.signal?.aborted) return aborted(this.signal, mayBeStored);
    const detail = ((cause as Error | undefined)?.cause ?? cause) as { message?: string; code?: string } | undefined;
    const message = `${this.host}: ${this.#timedOut ? "timed out" : detail?.message || detail?.code || cause}`;
    return new UnavailableError(message, this.#timedOut ? "timeout" : "network", { mayBeStored, cause });
  }
}
