import { type Data, percentEncode } from "./bytes.js";
import { aborted, UnavailableError } from "./errors.js";
import { MAX_TIMER_MS, onAbort } from "./runtime.js";
import type { Limits } from "./wire.js";

/** What a call does with its keys. An increment is a write that need not wait for other increments. */
export type Access = "read" | "write" | "increment";

/** Decides when a call is sent. */
export interface Order {
  /** Calls `send` with the options, whose time limit is shorter after a wait. `names` identify the keys of the call. */
  run<T, O extends Limits>(names: string[], access: Access, options: O, send: (options: O) => Promise<T>): Promise<T>;
}

/** Sends each call at once. It is for the requests of a call that has its turn already. */
export const unordered: Order = { run: (_names, _access, options, send) => send(options) };

/** Identifies an ordinary key or a row, whether it is given as a string or as bytes. */
export function nameOf(key: Data, collection?: Data): string {
  return collection === undefined ? percentEncode(key) : `/${percentEncode(collection)}/${percentEncode(key)}`;
}

/** The writes of one key. The promises are never rejected. */
interface Writes {
  /** The number of those that have not ended; above 0. */
  open: number;
  /** Is resolved when all of them have ended. */
  all: Promise<void>;
  /** The same, without the increments behind the latest other write. */
  beforeIncrements: Promise<void> | undefined;
}

/** A wait counts in steps of this part of the time limit, because only calls with equal limits can share a batch. */
const WAIT_STEP = 1 / 50;

/** Sends a call when the earlier writes of its keys have ended. */
export class KeyOrder implements Order {
  readonly #writes = new Map<string, Writes>();

  constructor(private readonly timeoutMs: number) {}

  run<T, O extends Limits>(names: string[], access: Access, options: O, send: (options: O) => Promise<T>): Promise<T> {
    const earlier = this.#earlier(names, access);
    const result = earlier.length === 0 ? send(options) : this.#wait(earlier, { ...options }).then(send);
    if (access !== "read") {
      const end = () => this.#end(names);
      const ended = result.then(end, end);
      for (const name of names) this.#begin(name, access, ended);
    }
    return result;
  }

  /** Waits for the writes that have begun for the ordinary keys with a prefix. */
  async awaitPrefix(prefix: string): Promise<void> {
    const encoded = nameOf(prefix);
    const names = [...this.#writes.keys()].filter((name) => name.startsWith(encoded));
    await Promise.all(this.#earlier(names, "read"));
  }

  #earlier(names: string[], access: Access): Promise<void>[] {
    const earlier = [];
    for (const name of names) {
      const writes = this.#writes.get(name);
      const ended = access === "increment" ? writes?.beforeIncrements : writes?.all;
      if (ended) earlier.push(ended);
    }
    return earlier;
  }

  #begin(name: string, access: Access, ended: Promise<void>): void {
    const before = this.#writes.get(name);
    // A write that gives up its wait ends before the earlier ones, so later calls must still wait for those.
    const all = before ? before.all.then(() => ended) : ended;
    const beforeIncrements = access === "increment" ? before?.beforeIncrements : all;
    this.#writes.set(name, { open: (before?.open ?? 0) + 1, all, beforeIncrements });
  }

  #end(names: string[]): void {
    for (const name of names) {
      const writes = this.#writes.get(name);
      if (writes && writes.open > 1) writes.open--;
      else this.#writes.delete(name);
    }
  }

  /** Waits for earlier writes, and returns the options with the time that is left. */
  async #wait<O extends Limits>(earlier: Promise<void>[], options: O): Promise<O> {
    const { signal, timeoutMs = this.timeoutMs } = options;
    if (!(timeoutMs > 0)) throw new RangeError(`timeoutMs is ${timeoutMs}; it must be above 0`);
    const began = performance.now();
    const hasTurn = await endsWithin(Promise.all(earlier), timeoutMs, signal);
    const waitedMs = performance.now() - began;
    if (signal?.aborted) throw aborted(signal, false);
    if (!hasTurn || waitedMs >= timeoutMs) throw new UnavailableError("timed out behind earlier writes of the key", "timeout");
    const countedMs = Math.floor(waitedMs - (waitedMs % (timeoutMs * WAIT_STEP)));
    return countedMs === 0 ? options : { ...options, timeoutMs: timeoutMs - countedMs };
  }
}

/** Reports whether some work has ended before the time was over or the signal was aborted. */
function endsWithin(work: Promise<unknown>, timeoutMs: number, signal: AbortSignal | undefined): Promise<boolean> {
  return new Promise((resolve) => {
    const finish = (hasEnded: boolean) => {
      clearTimeout(timer);
      stopListening?.();
      resolve(hasEnded);
    };
    const giveUp = () => finish(false);
    const timer = setTimeout(giveUp, signal?.aborted ? 0 : Math.min(timeoutMs, MAX_TIMER_MS));
    const stopListening = onAbort(signal, giveUp);
    void work.then(() => finish(true));
  });
}
