import { Batch } from "./batch.js";
import type { Cluster } from "./cluster.js";
import type { Operation } from "./operation.js";
import type { Order } from "./order.js";
import type { Result } from "./results.js";
import { afterTurn } from "./runtime.js";
import type { Options } from "./wire.js";

const ITEMS_OF_TURN = 64; // a node runs so many keys of a batch at once
const ITEMS_OF_MANY = 250; // nodes allow 1,000; smaller batches are retried sooner
const LARGE_VALUE = 16 << 10; // is cheaper in a request of its own than in JSON

/** Divides gets, puts and deletes among HTTP requests. */
export class Batcher {
  /** The batches of this turn of the event loop that have room, by their signal and their other options. */
  readonly #open = new Map<AbortSignal | undefined, Map<string, Batch>>();
  #unsent: Batch[] = [];

  constructor(
    readonly cluster: Cluster,
    readonly order: Order = cluster.order,
  ) {}

  /** Runs an operation at the end of this turn of the event loop, together with others that have equal options. */
  one(operation: Operation, rowsPath: string | undefined, { r, w, quorum, signal, timeoutMs }: Options): Promise<Result> {
    return new Promise((resolve, reject) => {
      const item = { operation, resolve, reject };
      const isLarge = (operation.value?.length ?? 0) > LARGE_VALUE;
      const goesAlone = isLarge || operation.write?.mustWait(); // it would delay the others
      const hasOwnId = operation.idempotencyKey !== undefined; // a batch numbers all of its writes or none
      const name = `${rowsPath} ${r} ${w} ${quorum} ${timeoutMs} ${hasOwnId}`;
      const open = this.#open.get(signal) ?? new Map<string, Batch>();
      if (!goesAlone && open.get(name)?.add(item)) return;
      const batch = new Batch(this.cluster, rowsPath, { r, w, quorum, signal, timeoutMs }, ITEMS_OF_TURN);
      batch.add(item);
      if (!goesAlone) this.#open.set(signal, open.set(name, batch));
      if (this.#unsent.push(batch) === 1) afterTurn(() => this.#flush());
    });
  }

  /** Runs operations in one batch after another. After a whole batch has failed, the remaining ones are not sent. */
  async many(operations: Operation[], rowsPath: string | undefined, options: Options): Promise<PromiseSettledResult<Result>[]> {
    const batches: Batch[] = [];
    const add = (operation: Operation) =>
      new Promise<Result>((resolve, reject) => {
        while (!batches.at(-1)?.add({ operation, resolve, reject }))
          batches.push(new Batch(this.cluster, rowsPath, options, ITEMS_OF_MANY));
      });
    const outcomes = Promise.allSettled(operations.map(add));
    let failure: unknown;
    for (const batch of batches) {
      if (failure) batch.fail(failure);
      else failure = await batch.run();
    }
    return outcomes;
  }

  #flush(): void {
    const batches = this.#unsent;
    this.#unsent = [];
    this.#open.clear();
    for (const batch of batches) void batch.run();
  }
}
