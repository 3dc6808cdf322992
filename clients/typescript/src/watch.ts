import type { Data } from "./bytes.js";
import { backoff, type Cluster, sleep } from "./cluster.js";
import { type DynamoError, type ErrorJson, errorOf, UnavailableError } from "./errors.js";
import { collect, type Node } from "./node.js";
import { Row, type RowJson } from "./results.js";
import type { Request } from "./wire.js";

export interface WatchOptions {
  prefix?: Data | undefined;
  cursor?: string | undefined;
  /** Ends the watch without an error. */
  signal?: AbortSignal | undefined;
}

/**
 * - reset: discard your copy of the rows and your cursor. All existing rows follow.
 * - current: the watch has delivered all changes of one replica, which reaches `owners` replicas.
 * - interrupted: the watch has lost its node, and tries the next one.
 */
export type WatchEvent =
  | { type: "reset" }
  | { type: "row"; row: Row }
  | { type: "deleted"; key: string }
  | { type: "current"; cursor: string; owners: number }
  | { type: "interrupted"; error: DynamoError };

interface LineJson extends RowJson {
  reset?: boolean;
  deleted?: boolean;
  cursor?: string;
  owners?: number;
  unavailable?: boolean;
  error?: ErrorJson;
}

const SILENCE_MS = 12_000; // nodes send an event every 5 s

/** Follows a collection. It also leaves a node whose replica is cut off from most others. */
export async function* watch(cluster: Cluster, path: string, options: WatchOptions): AsyncGenerator<WatchEvent, void> {
  const { prefix, signal } = options;
  let cursor = options.cursor;
  let mostOwners = 2;
  let moves = 0; // since a replica reached a majority; each other node gets one try
  for (let failures = 0; !signal?.aborted; failures++) {
    const node = cluster.nodes[0];
    try {
      for await (const event of events(node, { method: "GET", path, query: { prefix, cursor }, signal })) {
        yield event;
        if (signal?.aborted) return;
        if (event.type === "reset") cursor = undefined;
        if (event.type !== "current") continue;
        cursor = event.cursor;
        failures = 0;
        mostOwners = Math.max(mostOwners, event.owners);
        moves = 2 * event.owners > mostOwners ? 0 : moves + 1;
        if (moves > 0 && moves < cluster.nodes.length) break;
      }
    } catch (error) {
      if (signal?.aborted) return;
      if (!(error instanceof UnavailableError)) throw error;
      error.mayBeStored = false;
      yield { type: "interrupted", error };
    }
    cluster.demote(node);
    await sleep(backoff(failures), signal);
  }
}

async function* events(node: Node, request: Request): AsyncGenerator<WatchEvent, void> {
  const stream = await node.open(request, SILENCE_MS);
  if (stream.response.status !== 200) throw (await collect(stream)).error();
  const decoder = new TextDecoder();
  let rest = "";
  for await (const part of stream.parts) {
    const lines = (rest + decoder.decode(part, { stream: true })).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) {
      const event = eventOf(JSON.parse(line));
      if (event) yield event;
    }
  }
  throw new UnavailableError(`${node.url.host}: the node has ended the watch`, "network");
}

/** Converts a line, or throws its error. It returns nothing for lines of later releases. */
function eventOf(line: LineJson): WatchEvent | undefined {
  if (line.error) throw errorOf(line.error, line.unavailable ? 503 : 0);
  if (line.reset) return { type: "reset" };
  if (line.cursor) return { type: "current", cursor: line.cursor, owners: line.owners ?? 1 };
  const row = new Row(line);
  if (!row.key) return undefined;
  return line.deleted ? { type: "deleted", key: row.key } : { type: "row", row };
}
