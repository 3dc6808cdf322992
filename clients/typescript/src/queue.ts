import { MAX_TIMER_MS, onAbort, sleep } from "./runtime.js";

/** A semaphore that admits its waiters in the order of their arrival. */
export class Queue {
  #taken = 0;
  readonly #waiters = new Set<(admitted: boolean) => void>();

  constructor(private readonly places: number) {}

  get isIdle(): boolean {
    return this.#taken === 0;
  }

  /** Reports whether the caller got a place before the time was over or the signal was aborted. It must then call `leave`. */
  enter(timeoutMs: number, signal: AbortSignal | undefined): boolean | Promise<boolean> {
    if (this.#taken < this.places) {
      this.#taken++;
      return true;
    }
    if (signal?.aborted || timeoutMs <= 0) return false;
    return new Promise((resolve) => {
      const giveUp = () => finish(false);
      const timer = timeoutMs < MAX_TIMER_MS ? setTimeout(giveUp, timeoutMs) : undefined;
      const stopListening = onAbort(signal, giveUp);
      const finish = (admitted: boolean) => {
        clearTimeout(timer);
        stopListening?.();
        this.#waiters.delete(finish);
        resolve(admitted);
      };
      this.#waiters.add(finish);
    });
  }

  /** Ends the wait of all waiters, without a place. */
  dismiss(): void {
    for (const finish of this.#waiters) finish(false);
  }

  leave(): void {
    const [next] = this.#waiters;
    if (next) next(true);
    else this.#taken--;
  }
}

// A waiter of this client learns first that a lock is free. Regular pauses let other clients win it too.
const YIELD_EVERY_MS = 1000;
const YIELD_MS = 50;

/** Lets one waiter at a time ask the cluster for a lock. This only saves requests; the cluster decides. */
export class LockQueues {
  readonly #locks = new Map<string, { queue: Queue; yielded: number }>();

  /** Lets all waiters ask the cluster at once. In an outage they would time out one after another. */
  dismiss(name: string): void {
    this.#locks.get(name)?.queue.dismiss();
  }

  /** Waits for the caller's turn, or until it gives up. Returns an idempotent function that passes the turn on. */
  async turn(name: string, timeoutMs: number, signal: AbortSignal | undefined): Promise<() => void> {
    const lock = this.#locks.get(name) ?? { queue: new Queue(1), yielded: performance.now() };
    this.#locks.set(name, lock);
    let hasTurn = await lock.queue.enter(timeoutMs, signal);
    if (hasTurn && performance.now() - lock.yielded > YIELD_EVERY_MS) {
      await sleep(YIELD_MS, signal);
      lock.yielded = performance.now();
    }
    return () => {
      if (!hasTurn) return;
      hasTurn = false;
      lock.queue.leave();
      if (lock.queue.isIdle) this.#locks.delete(name);
    };
  }
}
