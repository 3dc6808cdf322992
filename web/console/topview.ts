// Shows what `dynamo top` shows: the nodes, the busiest keys and clients, and the slow requests.

import { byId, type Child, el, fill, plural } from "../shared/dom.ts";
import { getJSON, messageOf, withTimeout } from "./api.ts";
import { clock, encode, moment, nameOf, short, size } from "./format.ts";
import { addressOf } from "./route.ts";
import type { BusyClient, BusyKey, Top, TopClient, TopNode } from "./schemas.ts";
import { type Column, drawKey, drawName, drawShare, drawTable } from "./tables.ts";

type Load = Pick<Top, "requests" | "bytes">;

const tableRows = 8;
/** From this time on a request counts as slow, so a sync that takes as long makes each write slow. */
const slowMs = 10;

export class TopView {
  private readonly pause = byId("top-pause", HTMLElement);
  private paused = false;
  /** Stops the request; undefined if there is none. */
  private running: AbortController | undefined;

  constructor() {
    this.pause.addEventListener("click", () => {
      this.paused = !this.paused;
      fill(this.pause, this.paused ? "Continue" : "Pause");
      this.pause.classList.toggle("primary", this.paused);
      if (this.paused) this.stop();
      else void this.refresh();
    });
  }

  /** Asks for the figures and draws them, unless the user has paused the view. */
  async refresh(): Promise<void> {
    if (this.paused || this.running) return;
    this.running = new AbortController();
    const { signal } = this.running;
    const problem = byId("top-problem", HTMLElement);
    try {
      draw(await getJSON<Top>(`v1/top?limit=${tableRows}`, withTimeout(signal)));
      fill(problem);
    } catch (error) {
      if (signal.aborted) return;
      fill(problem, el("p", { class: "note bad" }, messageOf(error)));
    }
    this.running = undefined;
  }

  /** Forgets all names. */
  reset(): void {
    this.stop();
    for (const table of document.querySelectorAll("#top-view .ranking")) fill(table);
  }

  private stop(): void {
    this.running?.abort();
    this.running = undefined;
  }
}

function draw(top: Top): void {
  const show = (id: string, content: Child) => fill(byId(id, HTMLElement), content);
  const { requests, bytes } = ratesOf(top);
  const shareOf = (figure: keyof Load): Column<Load> => ({
    title: "Share",
    style: "figure",
    cell: (row) => drawShare(row[figure], top[figure]),
  });
  const key: Column<BusyKey> = { title: "Key", style: "name", cell: drawKey };
  const keySize: Column<BusyKey> = { title: "Size", style: "figure", optional: true, cell: (row) => size(row.size_bytes) };
  const client: Column<TopClient> = { title: "Client", style: "name", cell: drawClient };
  const cpuShare: Column<BusyClient> = { title: "Share", style: "figure", cell: (row) => drawShare(row.cpu_us, top.cpu_us) };
  const idle = "No requests in the last minute.";

  const period = `the ${Math.round(top.seconds)} s before ${clock(new Date())}`;
  show("top-state", `${plural(top.requests, "request")} with ${size(top.bytes)} in ${period}`);
  show("top-nodes", drawNodes(top));
  show("keys-by-requests", drawTable(top.keys_by_requests, idle, [key, requests, shareOf("requests")]));
  show("keys-by-bytes", drawTable(top.keys_by_bytes, idle, [key, keySize, bytes, shareOf("bytes")]));
  show("clients-by-requests", drawTable(top.clients_by_requests, idle, [client, requests, shareOf("requests")]));
  show("clients-by-bytes", drawTable(top.clients_by_bytes, idle, [client, bytes, shareOf("bytes")]));
  show("clients-by-cpu", drawTable(top.clients_by_cpu, idle, [client, requests, cpuShare]));
  show("slow", drawSlow(top));
}

/** Returns the columns with the rates of a node, key or client. */
function ratesOf(top: Top): Record<keyof Load, Column<Load>> {
  const seconds = Math.max(1, top.seconds);
  return {
    requests: { title: "Requests/s", style: "figure", cell: (row) => rate(row.requests / seconds) },
    bytes: { title: "Bytes/s", style: "figure", cell: (row) => size(Math.ceil(row.bytes / seconds)) },
  };
}

function drawNodes(top: Top): Child {
  const { requests, bytes } = ratesOf(top);
  const silent = top.nodes.filter((node) => node.error);
  const answered = top.nodes.filter((node) => !node.error);
  return [
    silent.map(({ id, error }) => el("p", { class: "note warn" }, "The figures exclude ", drawNode(id), `: ${error}`)),
    drawTable<TopNode>(answered, "No node has answered.", [
      { title: "Node", cell: (node) => drawNode(node.id) },
      { title: "Disk sync", style: "figure", cell: drawSync },
      requests,
      { ...bytes, optional: true },
      { title: "Slow requests", style: "figure", optional: true, cell: (node) => short(node.slow) },
      { title: "Background work", cell: (node) => node.background?.join(", ") ?? el("span", { class: "muted" }, "none") },
    ]),
  ];
}

function drawSync(node: TopNode): Child {
  if (node.disk_hangs) return el("span", { class: "marked bad" }, "hangs");
  if (node.sync_ms === 0) return el("span", { class: "muted" }, "–");
  return el("span", { class: node.sync_ms >= slowMs && "marked warn" }, duration(node.sync_ms));
}

function drawSlow(top: Top): Child {
  return drawTable(top.slow, `No request has taken ${slowMs} ms or more.`, [
    { title: "Took", style: "figure", cell: (slow) => el("b", {}, duration(slow.took_ms)) },
    { title: "Waited for", cell: (slow) => slow.waited_for },
    { title: "Key", style: "name", cell: drawKey },
    { title: "Operation", cell: (slow) => [slow.operation, slow.error && [" ", el("span", { class: "pill bad" }, slow.error)]] },
    { title: "Size", style: "figure", cell: (slow) => size(slow.size_bytes) },
    { title: "Client", style: "name", cell: (slow) => drawClient(slow.client) },
    { title: "Node", cell: (slow) => drawNode(slow.node) },
    { title: "When", style: "figure", cell: (slow) => el("time", { title: moment(slow.time) }, ago(slow.age_seconds)) },
  ]);
}

function drawNode(id: string): HTMLElement {
  return el("a", { href: addressOf({ view: "node", id }) }, id);
}

function drawClient(client: TopClient): Child {
  const parts = [client.name, client.user && `user ${client.user}`, client.address].filter(Boolean);
  const name = nameOf(encode(parts.join(" · "))) || "local";
  return drawName(el("span", {}, name), el("span", { class: "pill" }, client.interface));
}

function rate(perSecond: number): string {
  if (perSecond > 0 && perSecond < 0.1) return "<0.1";
  return perSecond < 100 ? perSecond.toFixed(1) : short(perSecond);
}

function duration(ms: number): string {
  return ms < 1000 ? `${ms.toFixed(ms < 10 ? 1 : 0)} ms` : `${(ms / 1000).toFixed(1)} s`;
}

function ago(seconds: number): string {
  if (seconds < 60) return `${Math.floor(seconds)} s ago`;
  return seconds < 3600 ? `${Math.floor(seconds / 60)} min ago` : `${Math.floor(seconds / 3600)} h ago`;
}
