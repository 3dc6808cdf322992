// Counts and deletes the rows of a collection. It is apart from the key with the same name.

import { plural } from "../shared/dom.ts";
import { getJSON, messageOf, request } from "./api.ts";
import { pathOf } from "./content.ts";
import { type Outcome, Outdated } from "./edits.ts";
import type { Bytes } from "./format.ts";
import type { RowCount } from "./schemas.ts";

export const maxNameBytes = 512;

/** The most rows that are counted without a click. */
const maxFirstCount = 10_000;

const noRows: RowCount = { count: 0, done: true };

/** Counts rows with a single request, so a large collection may have more. */
export async function countSome(name: Bytes): Promise<RowCount> {
  if (name.length > maxNameBytes) return noRows;
  return await getJSON<RowCount>(pathOf("collections", { key: name }, `limit=${maxFirstCount}`));
}

/** Counts or deletes all rows, and returns their number. */
export async function sweep(method: "GET" | "DELETE", name: Bytes, stop?: AbortSignal): Promise<number> {
  let rows = 0;
  for (let query = ""; ;) {
    const step: RowCount = await (await request(pathOf("collections", { key: name }, query), { method })).json();
    stop?.throwIfAborted();
    rows += step.count;
    if (step.done) return rows;
    query = `cursor=${step.cursor}`;
  }
}

/** Deletes all rows, unless their number differs from the page. The result judges the delete by the rows that are left. */
export async function deleteRows(name: Bytes, shown: RowCount): Promise<(left: RowCount | undefined) => Outcome> {
  const fresh = await countSome(name);
  if (shown.done && (fresh.count !== shown.count || !fresh.done)) throw new Outdated("Another client has changed the collection");
  const deleted = await sweep("DELETE", name).catch((error) => {
    throw new Error(`The delete has stopped, and may have removed some of the rows: ${messageOf(error)}`);
  });
  const done = `The node has deleted ${plural(deleted, "row")}`;
  return (left) =>
    left?.count
      ? { level: "warn", text: `${done}, but the collection still has ${describeRows(left)}.` }
      : { level: "good", text: `${done}.` };
}

export function mayHaveRows({ count, done }: RowCount): boolean {
  return count > 0 || !done;
}

export function describeRows({ count, done }: RowCount): string {
  if (done) return plural(count, "row");
  return count > 0 ? `at least ${plural(count, "row")}` : "many deleted rows, and perhaps others";
}
