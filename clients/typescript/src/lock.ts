import { uniqueId } from "./bytes.js";
import { backoff, type Cluster } from "./cluster.js";
import { aborted, ConditionFailedError, LockedError, LockLostError, UnavailableError } from "./errors.js";
import { type GuardedKey, type GuardedValue, guardedRequest, guardedValue } from "./guarded.js";
import { Opaque } from "./opaque.js";
import { sleep } from "./runtime.js";
import type { Request } from "./wire.js";

export interface LockOptions {
  /** How long the lock outlives a holder that has crashed: 15,000 by default, at least 1,000. */
  ttlMs?: number;
  /** Limits the wait for another holder. */
  waitMs?: number;
  db?: number;
  /** Ends the wait. It has no effect on an acquired lock. */
  signal?: AbortSignal | undefined;
}

// Shares of the TTL. The first two are those of the Go client.
const RENEW_AFTER = 1 / 3;
const LOST_AFTER = 4 / 5;
const ATTEMPT = 1 / 8; // several nodes can be asked before the lock is lost
const ABANDON_MS = 1000; // for finding out whether a failed acquisition has taken the lock

/** The guarded key of a lock, as one holder knows it. */
class Lease {
  version = 0n;
  /** Unique, so that a read shows whether a write without an answer has won. */
  readonly #holder = uniqueId();
  /** The time before the latest successful write. */
  #written = { monotonic: 0, wall: 0 };
  /** The latest failed write may have taken effect. */
  #unanswered = false;

  constructor(
    private readonly cluster: Cluster,
    private readonly key: GuardedKey,
    private readonly ttlMs: number,
    /** Lets the next waiter of this client ask for the lock. */
    readonly passTurn: () => void,
  ) {}

  /** Returns the milliseconds until a share of the TTL is over. The monotonic clock stops while a machine is suspended. */
  until(share: number): number {
    return this.ttlMs * share - Math.max(performance.now() - this.#written.monotonic, Date.now() - this.#written.wall);
  }

  /** Waits for the lock. It asks the cluster at least once. */
  async acquire(deadline: number, signal: AbortSignal | undefined): Promise<void> {
    const isFree = ({ text }: GuardedValue) => text === undefined || text === this.#holder;
    while (!signal?.aborted) {
      let other = await this.write("PUT");
      if (!other && this.until(RENEW_AFTER) <= 0) other = await this.write("PUT"); // a failover has used up much of the TTL
      if (!other) break;
      this.version = 0n;
      const left = deadline - performance.now();
      if (left <= 0) throw new LockedError("another client holds the lock", "locked");
      await this.cluster.poll(guardedRequest("GET", this.key, { signal }), guardedValue, isFree, left);
    }
    if (signal?.aborted) throw aborted(signal, false);
  }

  /** Removes the value that a failed or aborted acquisition may have left. */
  async abandon(): Promise<void> {
    try {
      if (!this.version && this.#unanswered) await this.write("PUT", ABANDON_MS); // a read could overtake the write
      if (this.version) await this.write("DELETE");
    } catch {
      // The TTL releases the lock.
    }
    this.passTurn();
  }

  /** Puts or deletes the key at the known version. It returns what the key has if that fails. */
  async write(method: "PUT" | "DELETE", timeoutMs = Infinity): Promise<GuardedValue | undefined> {
    const deadline = performance.now() + timeoutMs;
    // An acquisition is not hurried: its late copy could take the lock again after the release.
    const attemptMs = this.version ? this.ttlMs * ATTEMPT : Infinity;
    const call = (request: Request) => {
      if (this.version) request.queue = "locks";
      return this.cluster.call(request, deadline, attemptMs);
    };
    const isPut = method === "PUT";
    for (;;) {
      const request = guardedRequest(method, this.key, { ifVersion: this.version, ttlMs: isPut ? this.ttlMs : undefined });
      if (isPut) request.body = this.#holder;
      const began = { monotonic: performance.now(), wall: Date.now() };
      try {
        this.version = (await call(request)).version;
        this.#written = began;
        return undefined;
      } catch (error) {
        this.#unanswered = request.mayBeStored ?? false;
        if (!(error instanceof ConditionFailedError)) throw error;
      }
      const found = guardedValue(await call(guardedRequest("GET", this.key)));
      this.#unanswered = false;
      const deletedEarlier = !isPut && request.mayBeStored;
      if (found.text !== this.#holder) return deletedEarlier ? undefined : found;
      this.version = found.version; // an attempt without an answer has won
    }
  }
}

export async function acquire(cluster: Cluster, key: GuardedKey, options: LockOptions): Promise<Lock> {
  const { ttlMs = 15_000, waitMs = Infinity, signal } = options;
  if (!(ttlMs >= 1000)) throw new RangeError(`the ttlMs of a lock is ${ttlMs}; it must be at least 1000`);
  const deadline = performance.now() + waitMs;
  const name = `${key.db ?? 1}${key.path}`;
  const lease = new Lease(cluster, key, ttlMs, await cluster.lockQueues.turn(name, waitMs, signal));
  try {
    await lease.acquire(deadline, signal);
  } catch (error) {
    const gaveUp = error instanceof LockedError || signal?.aborted;
    if (!gaveUp) cluster.lockQueues.dismiss(name);
    await lease.abandon();
    throw error;
  }
  return new Lock(lease);
}

/** An acquired lock, which renews itself until it is released. */
export class Lock extends Opaque {
  /** The fencing token. Renewals do not change it. */
  readonly token: bigint;
  readonly #lease: Lease;
  readonly #lost = new AbortController();
  readonly #stop = new AbortController();
  readonly #renewing: Promise<void>;
  /** Is aborted with a LockLostError when the holder must stop its work. */
  readonly signal: AbortSignal = this.#lost.signal;

  constructor(lease: Lease) {
    super();
    this.token = lease.version;
    this.#lease = lease;
    this.#renewing = this.#renew();
  }

  /** Throws LockLostError unless the lock is held. Unlike `signal`, it is right even after a pause of the program. */
  check(): void {
    if (this.#stop.signal.aborted || this.#lease.until(LOST_AFTER) <= 0) this.#lose();
    this.signal.throwIfAborted();
  }

  /** Releases the lock, but never that of another holder. Throws LockLostError if it was lost. */
  async release(): Promise<void> {
    if (this.#stop.signal.aborted) return;
    if (this.#lease.until(LOST_AFTER) <= 0) this.#lose();
    this.#stop.abort();
    await this.#renewing;
    try {
      if (await this.#lease.write("DELETE")) this.#lose();
    } catch (error) {
      if (!this.signal.aborted) throw error;
    } finally {
      this.#lease.passTurn();
    }
    this.signal.throwIfAborted();
  }

  #lose(cause?: unknown): void {
    this.#lost.abort(new LockLostError("the lock is not held any more", "lock_lost", { cause }));
    this.#lease.passTurn();
  }

  async #renew(): Promise<void> {
    while (!this.signal.aborted) {
      await sleep(Math.max(this.#lease.until(RENEW_AFTER), backoff(1)), this.#stop.signal);
      if (this.#stop.signal.aborted) return;
      try {
        this.check();
        if (await this.#lease.write("PUT", this.#lease.until(LOST_AFTER))) this.#lose();
      } catch (error) {
        if (!(error instanceof UnavailableError)) this.#lose(error);
      }
    }
  }
}
