// Draws the tables of the page "Load and sizes", and their cells.

import { type Child, el } from "../shared/dom.ts";
import { type Bytes, bytesOf, nameOf, percent } from "./format.ts";
import { addressOf, shownNumber } from "./route.ts";
import type { BusyKey, KeySize } from "./schemas.ts";

export interface Column<Row> {
  title: string;
  /** A name gets the remaining width and is cut there. A figure is aligned right. */
  style?: "name" | "figure";
  /** Narrow screens leave the column out. */
  optional?: boolean;
  cell: (row: Row) => Child;
}

/** A key as /v1/top and /v1/sizes name it. */
export type NamedKey = Partial<BusyKey & KeySize>;

/** Draws a table, or the text `none` if it has no rows. */
export function drawTable<Row>(rows: Row[], none: string, columns: Column<Row>[]): HTMLElement {
  if (rows.length === 0) return el("p", { class: "muted none" }, none);
  const classOf = ({ style, optional }: Column<Row>) => [style, optional && "optional"].filter(Boolean).join(" ");
  const head = columns.map((column) => el("th", { class: classOf(column), scope: "col" }, column.title));
  const cellsOf = (row: Row) => columns.map((column) => el("td", { class: classOf(column) }, column.cell(row)));
  const body = rows.map((row) => el("tr", {}, cellsOf(row)));
  return el("table", {}, el("thead", {}, el("tr", {}, head)), el("tbody", {}, body));
}

/** Draws a share as a bar and a percentage. */
export function drawShare(part: number, whole: number): Child {
  const filled = el("span");
  filled.style.width = `${(100 * part) / Math.max(1, part, whole)}%`;
  return [el("span", { class: "bar optional" }, filled), el("span", { class: "percent" }, percent(part, whole))];
}

/** Draws a name that may be cut, and labels that stay whole. */
export function drawName(name: HTMLElement, ...labels: Child[]): HTMLElement {
  name.title = name.textContent ?? "";
  return el("div", { class: "named" }, name, labels);
}

/** Draws a label for each kind of keys but the ordinary one. */
export function drawKind({ kind, database }: NamedKey): Child {
  if (kind === "guarded") return el("span", { class: "pill" }, `guarded, db ${shownNumber(database ?? 0)}`);
  return (kind === "rows" || kind === "collection") && el("span", { class: "pill" }, "rows");
}

/** Draws a link to a key or row. */
export function drawKey(named: NamedKey): Child {
  if (!named.kind) return el("span", { class: "muted" }, "–");
  if (named.hidden) return drawName(el("span", { class: "muted" }, "hidden: you need the read right"), drawKind(named));
  const key = bytesOf(named.key, named.key_base64);
  const row: Bytes | undefined = named.kind === "rows" ? bytesOf(named.row, named.row_base64) : undefined;
  const link = el("a", { href: addressOf({ view: "key", key, row }) }, nameOf(key), row && ` › ${nameOf(row)}`);
  return drawName(link, drawKind(named));
}
