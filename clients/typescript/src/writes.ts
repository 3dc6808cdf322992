// Keeps the earlier writes of a key from coming back after a delete or overwrite.
//
// Each attempt of a write has a number, by which a retry cancels the earlier ones, and a time after which no node begins it.
// The client remembers the receipt of each successful write and the ID of each failed one, and sends them with the next
// write of the key. Times are those of performance.now(), unless a comment says more.

import { uniqueId } from "./bytes.js";
import { DynamoError } from "./errors.js";

// The limits of the nodes.
const MAX_NUMBER = 255;
const MAX_RECEIPTS = 32;

const GENERATION_KEYS = 10_000;
const GENERATION_BYTES = 2 << 20; // of keys and receipts
const BEGIN_WITHIN_MS = 1000; // short, because the retry after a broken connection waits this long
const CLOCK_MARGIN_MS = 10; // for the rounding of clocks and timers
const READING_LIFETIME_MS = 60_000; // after this time, two clocks may have drifted apart

/** After these errors, a node may still begin the attempt. After a timeout, it is too late for that. */
const UNANSWERED = ["network", "http", "stopped", "aborted"];

/** Estimates the clock of one node from its answers. The estimate lags, which is the safe side. */
export class NodeClock {
  /** Of the latest write. */
  roundTripMs = 0;
  /** The node's Unix time minus performance.now(). */
  #offset = Infinity;
  #readAt = -Infinity;

  read(unixMs: number): void {
    this.#readAt = performance.now();
    this.#offset = unixMs - this.#readAt;
  }

  /** Returns the node's Unix time. */
  now(): number {
    const now = performance.now();
    if (now - this.#readAt > READING_LIFETIME_MS) return Math.min(now + this.#offset, Date.now());
    return now + this.#offset;
  }
}

/** The earlier writes of one key. */
interface Earlier {
  /** And the IDs of failed writes; oldest first. */
  readonly receipts: readonly string[];
  /** Until then, a node may still begin one of them. */
  readonly notBefore: number;
}

const NONE: Earlier = { receipts: [], notBefore: 0 };

/** The earlier writes of the keys that were written last. A full generation replaces the older one. */
export class Memory {
  #recent = new Map<string, Earlier>();
  #older = new Map<string, Earlier>();
  /** In `#recent`. */
  #bytes = 0;

  get(name: string): Earlier {
    return this.#recent.get(name) ?? this.#older.get(name) ?? NONE;
  }

  /** Replaces some receipts of a key. Those that concurrent writes have added stay. */
  add(name: string, receipt: string | undefined, replaced: readonly string[], notBefore: number): void {
    const recent = this.#recent.get(name);
    const old = recent ?? this.#older.get(name) ?? NONE;
    const kept = old.receipts.filter((other) => other !== receipt && !replaced.includes(other));
    const receipts = receipt ? kept.concat(receipt) : kept;
    if (receipts.length > MAX_RECEIPTS) receipts.shift();
    this.#bytes += lengthOf(receipts) + (recent ? -lengthOf(recent.receipts) : name.length);
    this.#recent.set(name, { receipts, notBefore: Math.max(old.notBefore, notBefore) });
    if (this.#recent.size >= GENERATION_KEYS || this.#bytes >= GENERATION_BYTES) {
      this.#older = this.#recent;
      this.#recent = new Map();
      this.#bytes = 0;
    }
  }
}

function lengthOf(receipts: readonly string[]): number {
  return receipts.reduce((sum, receipt) => sum + receipt.length, 0);
}

/** One write of an ordinary key or row. It ends with `succeed` or `giveUp`. */
export class Write {
  readonly id: string;
  /** Of the next attempt. It is 0 for the application's own ID, which several calls can use in no known order. */
  number: number;
  /** The same in all attempts. */
  receipts = NONE.receipts;
  /** For the next attempt. */
  notBefore = 0;
  /** When the attempt in flight can begin at the latest. */
  openUntil: number | undefined;
  /** An attempt had the outcome unknown. */
  #inDoubt = false;

  constructor(
    private readonly memory: Memory,
    private readonly name: string,
    ownId?: string,
  ) {
    this.id = ownId || uniqueId();
    this.number = ownId ? 0 : 1;
  }

  /** Looks up the earlier writes of the key, when this write has its turn. */
  recall(): void {
    const earlier = this.memory.get(this.name);
    this.receipts = earlier.receipts;
    this.notBefore = earlier.notBefore;
  }

  mustWait(): boolean {
    return this.notBefore > 0 && this.notBefore > performance.now();
  }

  /** Nodes of release 0.9 give no receipt. */
  succeed(receipt: string | undefined): void {
    if (receipt) this.memory.add(this.name, receipt, this.receipts, 0);
  }

  /** Notes the error of the attempt in flight. */
  fail(error: unknown): void {
    const known = error instanceof DynamoError ? error : undefined; // otherwise the answer may have been unreadable
    if (this.openUntil !== undefined && known?.mayBeStored !== false) {
      this.#inDoubt = true;
      if (this.number > 0) this.number++;
      if (known && UNANSWERED.includes(known.code)) this.notBefore = this.openUntil;
    }
    this.openUntil = undefined;
  }

  /** Lets the next write of the key cancel this one, if it may be stored. */
  giveUp(): void {
    if (this.#inDoubt) this.memory.add(this.name, this.number > 0 ? this.id : undefined, [], this.notBefore);
  }
}

/** The attempts of one request, which has a single write or the pending writes of a batch. */
export class Attempts {
  /** The latest answer is that of a node of release 0.9. */
  nodeIsOld = false;
  /** Of the latest attempt that got an answer. */
  #roundTripMs = 0;
  // These describe the latest attempt.
  #began = 0;
  /** Unix time. */
  #beginBy = Infinity;
  #clockWasBehind = false;

  constructor(
    public writes: Write[],
    private readonly isBatch: boolean,
  ) {}

  /** Returns how long the next attempt must wait. Otherwise an unanswered one could replace it. */
  pauseMs(): number {
    return this.writes.reduce((latest, write) => Math.max(latest, write.notBefore), 0) - performance.now();
  }

  areUsedUp(): boolean {
    return this.writes.some((write) => write.number > MAX_NUMBER);
  }

  /** Returns the headers of the next attempt. */
  begin(clock: NodeClock, nodeTimeoutMs: number, extraMs: number): Record<string, string | undefined> {
    // On a slow link, the estimate of the clock and the request are both late.
    const delayMs = 2 * Math.max(this.#roundTripMs, clock.roundTripMs);
    const windowMs = Math.min(nodeTimeoutMs, BEGIN_WITHIN_MS + extraMs + delayMs);
    this.#beginBy = Math.floor(clock.now() + windowMs);
    this.#began = performance.now();
    this.#clockWasBehind = false;
    const number = this.writes.reduce((highest, write) => Math.max(highest, write.number), 0);
    for (const write of this.writes) {
      write.number = number;
      write.openUntil = this.#began + windowMs + CLOCK_MARGIN_MS;
    }
    return {
      "Dynamo-Attempt": String(number),
      "Dynamo-Begin-By": String(this.#beginBy),
      "Dynamo-Receipts": this.isBatch ? undefined : this.writes[0]?.receipts.join(),
    };
  }

  /** Takes the header Dynamo-Clock of an answer. */
  noteAnswer(clock: NodeClock, reading: number | undefined): void {
    this.nodeIsOld = reading === undefined;
    if (reading === undefined) return;
    this.#roundTripMs = performance.now() - this.#began;
    clock.roundTripMs = this.#roundTripMs;
    const nodeTimeAtSending = reading - this.#roundTripMs; // or later
    this.#clockWasBehind = nodeTimeAtSending > this.#beginBy;
  }

  fail(error: unknown): void {
    for (const write of this.writes) write.fail(error);
  }

  /** Reports whether the node has refused the attempt because of our clock, which is now corrected. */
  wasOurFault(error: DynamoError): boolean {
    return this.#clockWasBehind && error.code === "timeout";
  }
}
