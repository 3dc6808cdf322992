// The console: asks the node at intervals, and draws the views.

import "./console.css";
import { ClusterDrawing } from "../shared/cluster.ts";
import { byId, el, fill } from "../shared/dom.ts";
import { update } from "../shared/render.ts";
import * as api from "./api.ts";
import { Charts } from "./charts.ts";
import { drawEvents } from "./events.ts";
import { clock } from "./format.ts";
import { type Figure, History } from "./history.ts";
import { drawFigures, drawMember, drawTable, partitionsBefore, type Row, ringOf, sorted } from "./members.ts";
import { Navigation } from "./navigation.ts";
import { drawAvailability, drawNotes } from "./notes.ts";
import type { LayoutProgress, Overview, Status } from "./schemas.ts";

const refreshMs = 5000;

/** A node answers for itself at once. After this time the page says that it does not, while it keeps waiting. */
const statusPatienceMs = 1500;
/** For an overview, a node may wait 2 s for its turn, and 2 s for the other nodes. */
const overviewPatienceMs = 5000;

class Console {
  private readonly history = new History();
  private readonly charts = new Charts();
  private readonly ring = new ClusterDrawing((id) => this.select(id === this.selected ? "" : id));
  private readonly choice = byId("shown", HTMLSelectElement);
  private readonly navigation = new Navigation(() => this.draw());
  private latest: { at: Date; status: Status; progress: LayoutProgress | undefined } | undefined;
  private overview: Overview | undefined;
  private timer = 0;
  private refreshing = false;

  constructor() {
    byId("ring", HTMLElement).append(this.ring.element);
    this.choice.addEventListener("change", () => this.select(this.choice.value));
    document.addEventListener("visibilitychange", () => void this.refresh());
  }

  /** Asks the node now, and again after a pause. A hidden tab asks nothing. */
  async refresh(): Promise<void> {
    if (this.refreshing || document.hidden) return;
    clearTimeout(this.timer);
    this.refreshing = true;
    try {
      await this.load();
      this.showOffline("");
    } catch (error) {
      if (api.isRefusal(error, "unauthenticated")) {
        this.showOffline("");
        this.navigation.close();
        return askForUser(api.messageOf(error));
      }
      this.showOffline(api.messageOf(error));
    } finally {
      this.refreshing = false;
    }
    this.timer = setTimeout(() => void this.refresh(), refreshMs);
  }

  /** Shows why the view is outdated. An empty reason removes the banner. */
  private showOffline(reason: string): void {
    const offline = byId("offline", HTMLElement);
    const age = this.latest ? `The view is from ${clock(this.latest.at)}. ` : "";
    fill(offline, reason && `${age}The console keeps trying: ${reason}`);
    offline.hidden = !reason;
    byId("views", HTMLElement).classList.toggle("stale", !offline.hidden);
  }

  /** Asks the node. A frozen node keeps its connections open, so the banner must not wait for the request to fail. */
  private async ask<T>(path: string, patienceMs: number): Promise<T> {
    const timer = setTimeout(() => this.showOffline("the node has not answered yet"), patienceMs);
    try {
      return await api.getJSON<T>(path);
    } finally {
      clearTimeout(timer);
    }
  }

  /** Draws what this node knows at once, and then what the others report, which can take seconds. */
  private async load(): Promise<void> {
    const status = await this.ask<Status>("v1/status", statusPatienceMs);
    const progress =
      status.layout.phase === "stable" ? undefined : await this.ask<LayoutProgress>("v1/layout?own=true", statusPatienceMs);
    this.latest = { at: new Date(), status, progress };
    showUser();
    this.navigation.open();
    this.navigation.refresh();
    drawAvailability(status.availability);
    this.drawCluster();
    const seconds = this.history.missingSeconds();
    this.overview = await this.ask<Overview>(`v1/overview?last=${seconds}s`, overviewPatienceMs);
    this.history.add(this.overview, seconds);
    drawNotes(status, this.overview);
    this.draw();
  }

  /** The node that the view is about; empty for all. */
  private get selected(): string {
    return this.navigation.route.view === "node" ? this.navigation.route.id : "";
  }

  private select(id: string): void {
    this.navigation.go(id === "" ? { view: "cluster" } : { view: "node", id });
  }

  private draw(): void {
    if (!this.latest) return;
    const { status } = this.latest;
    const lines = sorted(status.members).map(({ id }, colour) => ({ id, colour }));
    const choices = ["", ...lines.map(({ id }) => id)];
    if (choices.join() !== [...this.choice.options].map((option) => option.value).join()) {
      this.choice.replaceChildren(...choices.map((id) => el("option", { value: id }, id || "all nodes")));
    }
    this.choice.value = this.selected;
    this.drawCluster();
    if (!this.overview || byId("last-hour", HTMLElement).hidden) return;
    drawEvents(this.overview.events ?? [], status.node, this.selected);
    const shown = lines.filter(({ id }) => this.selected === "" || id === this.selected);
    this.charts.draw(this.history, this.history.times(status.node), shown);
  }

  private drawCluster(): void {
    if (!this.latest) return;
    const { status, progress } = this.latest;
    const rows = sorted(status.members).map((member): Row => {
      const { report, error } = this.overview?.nodes.find((node) => node.id === member.id) ?? {};
      const latest = (figure: Figure) => this.history.value(member.id, figure, report?.history.time.at(-1) ?? 0);
      return { ...member, report, error, latest, before: partitionsBefore(progress, member.id) };
    });
    document.title = [this.navigation.title, status.node, "Dynamo"].filter(Boolean).join(" · ");
    fill(byId("identity", HTMLElement), `node ${status.node}, cluster ${status.cluster || "none yet"}`);
    this.ring.draw(ringOf(status, rows, this.selected));
    fill(byId("figures", HTMLElement), drawFigures(status, rows));
    const facts = rows.map((row) => ({ ...row, report: { ...row.report, history: undefined } }));
    update(byId("members", HTMLElement), facts, () => drawTable(rows));
    update(byId("member", HTMLElement), [this.selected, facts], () => this.selected !== "" && drawMember(this.selected, rows));
  }
}

/** Shows who is signed in, in place of the form for a user. */
function showUser(): void {
  const name = api.userName();
  byId("sign-in", HTMLFormElement).reset();
  byId("sign-in", HTMLElement).hidden = true;
  byId("sign-out", HTMLElement).hidden = name === undefined;
  fill(byId("sign-out", HTMLElement), `Sign out ${name}`);
}

/** Shows the form for a user, with the reason why the node has refused the latest one. */
function askForUser(reason: string): void {
  byId("refused", HTMLElement).hidden = api.userName() === undefined;
  fill(byId("refused", HTMLElement), reason);
  api.signOut();
  byId("sign-out", HTMLElement).hidden = true;
  if (byId("sign-in", HTMLElement).hidden) {
    byId("sign-in", HTMLElement).hidden = false;
    byId("name", HTMLElement).focus();
  }
  if (reason.startsWith("this cluster has a secret")) askForPassword();
}

/** Changes the form for a cluster whose only user is default. */
function askForPassword(): void {
  fill(byId("sign-in-title", HTMLElement), "This cluster has a secret");
  fill(byId("secret-label", HTMLElement), "Password");
  byId("password-hint", HTMLElement).hidden = false;
  byId("name", HTMLInputElement).defaultValue = "default";
  byId("secret", HTMLElement).focus();
}

const page = new Console();
byId("sign-in", HTMLFormElement).addEventListener("submit", (event) => {
  event.preventDefault();
  api.signIn(byId("name", HTMLInputElement).value.trim(), byId("secret", HTMLInputElement).value.trim());
  void page.refresh();
});
byId("sign-out", HTMLElement).addEventListener("click", () => {
  api.signOut();
  location.reload();
});
void page.refresh();
