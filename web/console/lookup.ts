// Reads all that has a name: the ordinary key, the guarded keys, and the collection.

import { getJSON, messageOf } from "./api.ts";
import { countSome } from "./collection.ts";
import { type Content, type Name, pathOf, read } from "./content.ts";
import { readGuarded } from "./guarded.ts";
import { databases } from "./route.ts";
import type { ExplainedKey, Rights, RowCount } from "./schemas.ts";

/** All that is known about a name. What the user may not see, or what has failed, is missing. */
export interface Found {
  name: Name;
  /** The databases that can have the name; 0 stands for the ordinary key or the row. */
  databases: number[];
  rights: Rights;
  /** One for each database that was read, even if it has no such key. */
  contents: Content[];
  explanation: ExplainedKey | undefined;
  /** Of the collection with the name. */
  rows: RowCount | undefined;
  /** Why reads have failed. */
  problems: string[];
}

/** It throws only if the rights cannot be read. */
export async function lookUp(name: Name, countsRows: boolean): Promise<Found> {
  const { key, row } = name;
  const rights = await getJSON<Rights>(pathOf("rights", { key }));
  const problems: string[] = [];
  const attempt = async <T>(what: string, isWanted: boolean, step: () => Promise<T>) =>
    isWanted ? await step().catch((error) => void problems.push(`${what} could not be read: ${messageOf(error)}`)) : undefined;

  // The explanation comes first, because a read repairs the differences that it shows.
  const explanation = await attempt("The copies", rights.admin_in.includes(0), () =>
    getJSON<ExplainedKey>(pathOf("explain", { key, row })),
  );
  const readsOrdinary = rights.read_in.includes(0);
  const ordinary = await attempt(row ? "The row" : "The ordinary key", readsOrdinary, () => read({ key, row, database: 0 }));
  const places = databases.filter((database) => rights.read_in.includes(database)).map((database) => ({ key, database }));
  const guarded = await attempt("The guarded keys", !row, () => readGuarded(places));
  const rows = await attempt("The collection", readsOrdinary && countsRows, () => countSome(key));
  const contents = [ordinary ?? [], guarded ?? []].flat();
  return { name, databases: row ? [0] : [0, ...databases], rights, contents, explanation, rows, problems };
}
