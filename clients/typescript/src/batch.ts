import type { Data } from "./bytes.js";
import type { Cluster } from "./cluster.js";
import { DynamoError, type ErrorJson, errorOf, UnavailableError } from "./errors.js";
import type { ContentJson } from "./results.js";
import type { Query, Reply, Request } from "./wire.js";

const MAX_REQUESTS = 250; // nodes allow 1,000; smaller batches are retried sooner
const MAX_BYTES = 4 << 20; // nodes allow 16 MiB
const MS_PER_REQUEST = 5; // added to the time limits

/** One request of a batch. `runBatch` sets its result or its error. */
export interface Item {
  key: Data;
  json: Query & { op: "get" | "put" | "delete"; seen?: string | undefined };
  result?: ContentJson;
  error?: DynamoError | undefined;
}

/** Runs items in as many HTTP requests as they need. After a request has failed, the remaining ones are not sent. */
export async function runBatch(cluster: Cluster, template: Request, items: Item[]): Promise<void> {
  let failure: DynamoError | undefined;
  for (let pending of split(items)) {
    const encode = () => JSON.stringify({ requests: pending.map((item) => item.json) });
    // Each retry has only the items that have failed temporarily.
    const accept = (reply: Reply) => {
      const { results } = reply.json<{ results: (ContentJson & { error?: ErrorJson })[] }>();
      for (const [i, item] of pending.entries()) {
        const { error, ...result } = results[i] ?? { error: { code: "http", message: "no result", outcome: "unknown" } };
        item.result = result;
        if (error && error.code !== "not_found") fail(item, errorOf(error), request);
        else item.error = undefined;
      }
      pending = pending.filter((item) => item.error instanceof UnavailableError);
      request.body = encode();
      if (pending[0]?.error) throw copyOf(pending[0].error);
    };
    const request: Request = { ...template, body: encode(), extraMs: pending.length * MS_PER_REQUEST, accept };
    try {
      if (!failure) await cluster.call(request);
    } catch (error) {
      if (!(error instanceof DynamoError)) throw error;
      failure = error;
    }
    if (failure) for (const item of pending) fail(item, copyOf(failure), request);
  }
}

/** Copies an error without its outcome, which differs between items. */
function copyOf(error: DynamoError): DynamoError {
  return errorOf(error, error instanceof UnavailableError ? 503 : 0);
}

function fail(item: Item, error: DynamoError, request: Request): void {
  const uncertain = error.mayBeStored || item.error?.mayBeStored || request.mayBeStored;
  error.mayBeStored = Boolean(uncertain) && item.json.op !== "get";
  item.error = error;
}

function* split(items: Item[]): Generator<Item[]> {
  let part: Item[] = [];
  let total = 0;
  for (const item of items) {
    const size = Object.values(item.json).reduce<number>((sum, value) => sum + String(value).length, 0);
    const full = part.length === MAX_REQUESTS || total + size > MAX_BYTES;
    if (part.length > 0 && full) {
      yield part;
      part = [];
      total = 0;
    }
    part.push(item);
    total += size;
  }
  if (part.length > 0) yield part;
}
