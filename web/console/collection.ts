// Counts and deletes the rows of a collection. It is apart from the key with the same name.

import { plural } from "../shared/dom.ts";
import { getJSON, request } from "./api.ts";
import { pathOf } from "./content.ts";
import type { Bytes } from "./format.ts";
import type { RowCount } from "./schemas.ts";

export const maxNameBytes = 512;

/** The most rows that are counted without a click. */
const maxFirstCount = 10_000;

export const noRows: RowCount = { count: 0, done: true };

/** Counts rows with a single request, so a large collection may have more. */
export async function countSome(name: Bytes): Promise<RowCount> {
  if (name.length > maxNameBytes) return noRows;
  return await getJSON<RowCount>(pathOf("collections", { key: name }, `limit=${maxFirstCount}`));
}

/** Counts or deletes all rows, and returns their number. */
export async function sweep(method: "GET" | "DELETE", name: Bytes, stop?: AbortSignal): Promise<number> {
  let rows = 0;
  for (let query = ""; ; ) {
    const step: RowCount = await (await request(pathOf("collections", { key: name }, query), { method })).json();
    stop?.throwIfAborted();
    rows += step.count;
    if (step.done) return rows;
    query = `cursor=${step.cursor}`;
  }
}

export function mayHaveRows({ count, done }: RowCount): boolean {
  return count > 0 || !done;
}

export function describeRows({ count, done }: RowCount): string {
  if (done) return plural(count, "row");
  return count > 0 ? `at least ${plural(count, "row")}` : "many deleted rows, and perhaps others";
}
