// Shows the cluster at a glance: a ring, the main figures, and a table of the members, or all about one of them.

import type { ClusterView, Health } from "../shared/cluster.ts";
import { type Child, colourClass, el, plural } from "../shared/dom.ts";
import { healthOf } from "./api.ts";
import { short, size } from "./format.ts";
import type { Figure } from "./history.ts";
import { addressOf, shownNumber } from "./route.ts";
import type { LayoutProgress, Member, Report, Status } from "./schemas.ts";

/** A member with all that is known about it. */
export interface Row extends Member {
  report: Report | undefined;
  /** Why there is no report. */
  error: string | undefined;
  /** Its partitions before the layout change that is under way. */
  before: number | undefined;
  latest: (figure: Figure) => number | null;
}

export function placeOf(member: Member): string {
  return [member.datacentre, member.zone].filter(Boolean).join(" / ");
}

/** Sorts members by datacentre, zone and ID, with n2 before n10. */
export function sorted(members: Member[]): Member[] {
  const { compare } = new Intl.Collator("en", { numeric: true });
  return members.toSorted((a, b) => compare(a.datacentre, b.datacentre) || compare(a.zone, b.zone) || compare(a.id, b.id));
}

export function partitionsBefore(progress: LayoutProgress | undefined, id: string): number | undefined {
  const node = progress?.nodes.find((node) => node.id === id);
  return node?.next_partitions === undefined ? undefined : node.partitions;
}

/** Returns the share of its partitions that a node has copied, to an empty disk or as a new owner; undefined if it copies none. */
function copied({ report, refill }: Row): number | undefined {
  if (refill) return 1 - refill.left / refill.partitions;
  return report?.transition.left ? 1 - report.transition.left / report.transition.pulls : undefined;
}

/** Returns the state of a member, or undefined if it is active and filled. */
function unusualState({ state, refill }: Row): string | undefined {
  return state !== "active" ? state : refill && "refilling";
}

export function ringOf(status: Status, rows: Row[], selected: string): ClusterView {
  const places = rows.map(placeOf);
  const present = rows.filter((row) => row.state !== "left");
  const alive = present.filter((row) => row.status === "alive");
  return {
    nodes: rows.map((row) => ({
      id: row.id,
      health: healthOf(row.status),
      caption: row.status !== "alive" ? healthOf(row.status) : unusualState(row),
      badge: row.report?.hints.records ? short(row.report.hints.records) : undefined,
      progress: copied(row),
      selected: row.id === selected,
    })),
    title: `${alive.length} of ${present.length} alive`,
    subtitle: `layout ${status.layout.version}, ${status.layout.phase}`,
    groups: places.some(Boolean)
      ? [...new Set(places)].map((name) => ({ name, nodes: places.filter((place) => place === name).length }))
      : [],
  };
}

export function drawFigures({ layout, replication = [] }: Status, rows: Row[]): HTMLElement[] {
  const values = (figure: Figure) => rows.flatMap((row) => row.latest(figure) ?? []);
  const total = (numbers: number[]) => (numbers.length > 0 ? short(numbers.reduce((a, b) => a + b)) : "–");
  const p99 = values("p99_ms");
  return Object.entries({
    "requests per second": total(values("requests")),
    "highest p99": p99.length > 0 ? `${short(Math.max(...p99))} ms` : "–",
    "pending hints": total(rows.flatMap((row) => row.report?.hints.records ?? [])),
    partitions: layout.partitions.toLocaleString("en"),
    "N / R / W": `${layout.replicas} / ${layout.r ?? "–"} / ${layout.w ?? "–"}`,
    ...Object.fromEntries(replication.map((link) => [`lag ${link.from} → ${link.to}`, lagOf(link.lag_seconds, link.skipped)])),
  }).map(([name, value]) => drawFact(name, value));
}

/** Describes a replication lag. It rounds up, because the lag is an upper limit. */
function lagOf(seconds: number | undefined, skipped: string[] | undefined): string {
  if (seconds === undefined) return "not measured";
  const limit = seconds < 120 ? `≤ ${seconds} s` : `≤ ${Math.ceil(seconds / 60)} min`;
  return skipped ? `${limit} without ${skipped.join(", ")}` : limit;
}

function drawFact(name: string, value: Child): HTMLElement {
  return el("div", {}, el("dt", {}, name), el("dd", {}, value));
}

interface Column {
  heading: string;
  cell: (row: Row, index: number) => Child;
  /** The column is left out unless this is true for some row. */
  needed?: (row: Row) => boolean;
}

const columns: Column[] = [
  { heading: "Node", cell: (row, i) => el("b", { class: `swatch ${colourClass(i)}` }, drawLink(row.id)) },
  { heading: "Status", cell: drawStatus },
  { heading: "Address", cell: (row) => el("span", { class: "muted" }, row.address) },
  { heading: "Zone", cell: (row) => placeOf(row), needed: (row) => placeOf(row) !== "" },
  { heading: "Partitions", cell: drawPartitions },
  { heading: "Keys", cell: ({ report }) => (report ? short(report.keys) : "–") },
  {
    heading: "Hints",
    cell: ({ report }) => (report ? marked(short(report.hints.records), report.hints.records > 0 && "warn") : "–"),
  },
  { heading: "Disk", cell: drawDisk, needed: (row) => row.report?.room !== undefined },
  { heading: "Caches", cell: drawCaches, needed: (row) => row.report?.caches !== undefined },
  { heading: "Clock", cell: drawClock },
  { heading: "Release", cell: drawRelease },
];

export function drawTable(rows: Row[]): HTMLElement {
  const shown = columns.filter(({ needed }) => !needed || rows.some(needed));
  const headings = shown.map(({ heading }) => el("th", { scope: "col" }, heading));
  const cells = (row: Row, i: number) => shown.map(({ cell }) => el("td", {}, cell(row, i)));
  const body = rows.map((row, i) => el("tr", { "data-node": row.id }, cells(row, i)));
  return el("table", {}, el("thead", {}, el("tr", {}, headings)), el("tbody", {}, body));
}

/** Draws what the table says about one member. */
export function drawMember(id: string, rows: Row[]): Child {
  const index = rows.findIndex((row) => row.id === id);
  const row = rows[index];
  if (!row) return el("p", { class: "note warn" }, `${id} is not a member of this cluster.`);
  const facts = columns.slice(1).filter(({ needed }) => !needed || needed(row));
  return [
    el("h2", { class: `swatch ${colourClass(index)}` }, `Node ${id}`),
    row.error !== undefined && el("p", { class: "note warn" }, `There is no report: ${row.error}.`),
    el(
      "dl",
      { class: "facts" },
      facts.map(({ heading, cell }) => drawFact(heading, cell(row, index))),
    ),
  ];
}

function drawLink(id: string): HTMLElement {
  return el("a", { id: `member-${id}`, href: addressOf({ view: "node", id }) }, id);
}

function drawRelease({ report }: Row): Child {
  if (!report) return "–";
  return el("span", { class: "release", title: report.release }, report.release);
}

function drawStatus(row: Row): Child {
  const state = unusualState(row);
  // The other members need some seconds to suspect a frozen node.
  const isSilent = row.status === "alive" && row.error !== undefined;
  const health = isSilent ? el("span", { class: "pill warn", title: row.error }, "no report") : pill(healthOf(row.status));
  return [health, " ", state !== undefined && pill(state)];
}

function pill(word: Health | string): HTMLElement {
  return el("span", { class: `pill ${word}` }, word);
}

function marked(text: string, level: "warn" | "bad" | false): HTMLElement {
  return el("span", { class: level && `marked ${level}` }, text);
}

function drawPartitions(row: Row): Child {
  const done = copied(row);
  const title = `${plural(row.refill?.left ?? row.report?.transition.left ?? 0, "partition")} left to copy`;
  return [
    row.before !== undefined && row.before !== row.partitions && el("span", { class: "muted" }, `${row.before} → `),
    row.partitions,
    done !== undefined && el("progress", { value: done, title }),
  ];
}

function drawDisk({ report }: Row): Child {
  const room = report?.room;
  if (!room) return "–";
  return el(
    "span",
    { title: `of ${size(room.total_bytes)}` },
    marked(`${size(room.free_bytes)} free`, room.state !== "plenty" && "bad"),
  );
}

function drawCaches({ report }: Row): Child {
  if (!report?.caches) return "–";
  return report.caches.map((cache) => {
    const text = `db ${shownNumber(cache.database)}: ${size(cache.bytes)} of ${size(cache.limit_bytes)}, ${short(cache.evictions)} evicted`;
    return el("div", {}, marked(text, cache.allowed_bytes < cache.limit_bytes && "warn"));
  });
}

function drawClock({ report }: Row): Child {
  if (!report) return "–";
  const offset = report.clock_offset_seconds;
  return offset ? marked(`${offset > 0 ? "+" : ""}${offset.toFixed(1)} s`, "bad") : "ok";
}
