import type { Data } from "./bytes.js";
import { backoff, type Cluster } from "./cluster.js";
import { type DynamoError, type ErrorJson, errorOf, UnavailableError } from "./errors.js";
import type { Node } from "./node.js";
import { Row, type RowJson } from "./results.js";
import { onAbort, sleep } from "./runtime.js";
import type { Request } from "./wire.js";

export interface WatchOptions {
  prefix?: Data | undefined;
  cursor?: string | undefined;
  /** With "strict", the rows after a reset are those of a strict range that asks `r` replicas. */
  quorum?: "strict" | "sloppy" | undefined;
  r?: number | undefined;
  /** Ends the watch without an error. */
  signal?: AbortSignal | undefined;
}

/**
 * - reset: discard your copy of the rows and your cursor. All existing rows follow.
 * - listed: these rows are complete.
 * - progress: further changes follow.
 * - current: the watch has delivered all changes of its replica.
 * - interrupted: the watch has lost its node, and tries the next one.
 *
 * The replica reaches `owners` replicas, with itself. With `cutOff` these are no majority, so you may lack writes.
 */
export type WatchEvent =
  | { type: "reset" }
  | { type: "row"; row: Row }
  | { type: "deleted"; key: string }
  | { type: "listed" | "progress" | "current"; cursor: string; owners: number; cutOff: boolean }
  | { type: "interrupted"; error: DynamoError };

interface LineJson extends RowJson {
  reset?: boolean;
  deleted?: boolean;
  listed?: boolean;
  progress?: boolean;
  current?: boolean;
  cut_off?: boolean;
  cursor?: string;
  owners?: number;
  unavailable?: boolean;
  error?: ErrorJson;
}

const SILENCE_MS = 12_000; // nodes send an event every 5 s
const STAY_STEP_MS = 2000; // a watch stays this much longer at a node that is cut off, after each move in vain
const MAX_STAY_MS = 30_000;

/** Follows a collection until the caller stops reading, or its signal or `closing` is aborted. */
export async function* watch(
  cluster: Cluster,
  path: string,
  options: WatchOptions,
  closing: AbortSignal,
): AsyncGenerator<WatchEvent, void> {
  if (closing.aborted || options.signal?.aborted) return;
  const ending = new AbortController();
  const listeners = [closing, options.signal].map((signal) => onAbort(signal, () => ending.abort()));
  try {
    yield* follow(cluster, path, { ...options, signal: ending.signal });
  } finally {
    for (const stopListening of listeners) stopListening?.();
  }
}

/** Yields the events of one node after another. It also leaves a node whose replica is cut off from most others. */
async function* follow(cluster: Cluster, path: string, options: WatchOptions): AsyncGenerator<WatchEvent, void> {
  const { prefix, quorum, r, signal } = options;
  let cursor = options.cursor;
  let moves = 0; // since a replica reached a majority
  for (let failures = 0; !signal?.aborted; failures++) {
    const node = cluster.nodes[0];
    const stayUntil = performance.now() + Math.min(moves * STAY_STEP_MS, MAX_STAY_MS);
    const request: Request = { method: "GET", path, query: { prefix, cursor, quorum, r, progress: true }, signal };
    try {
      for await (const event of events(node, request)) {
        yield event;
        if (signal?.aborted) return;
        if (event.type === "reset") cursor = undefined;
        if (!("cursor" in event)) continue;
        cursor = event.cursor;
        failures = 0;
        if (!event.cutOff) moves = 0;
        if (!event.cutOff || performance.now() < stayUntil) continue;
        moves++;
        break;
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
  const decoder = new TextDecoder();
  let rest = "";
  for await (const part of node.stream(request, SILENCE_MS)) {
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
  const type = (["listed", "progress", "current"] as const).find((name) => line[name]);
  if (type) return { type, cursor: line.cursor ?? "", owners: line.owners ?? 1, cutOff: line.cut_off ?? false };
  const row = new Row(line);
  if (!row.key) return undefined;
  return line.deleted ? { type: "deleted", key: row.key } : { type: "row", row };
}
