// Holds all that the user has entered or chosen in the view of one name, so that a new read of its keys loses nothing.

import { el } from "../shared/dom.ts";
import { EntryTable } from "./entries.ts";
import { Fields } from "./fields.ts";
import type { Bytes } from "./format.ts";

/** Belongs to the key with entries in one database. */
export interface EntryState {
  table: EntryTable;
  /** The names of the entries whose forms are open, the latest first. */
  editing: Bytes[];
}

export class Workspace {
  readonly fields = new Fields();
  /** The kind of a new key. */
  readonly newKind = el("select", { name: "database", "aria-label": "Kind of key" });
  private readonly entries = new Map<number, EntryState>();

  entriesIn(database: number): EntryState {
    const state = this.entries.get(database) ?? { table: new EntryTable(), editing: [] };
    this.entries.set(database, state);
    return state;
  }
}
