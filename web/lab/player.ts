// Talks to the simulator, and lets time pass.

import { Address, type Name } from "./address.ts";
import type { Command, Reply, Request, View } from "./protocol.ts";

/** The most real time that one frame stands for, in milliseconds. A slower machine shows a slower cluster. */
const longestFrame = 100;

/** Matches a line with a put, a get or a delete. */
const hasRequest = /(^|;)\s*(put|get|delete)\s/i;

/** "ended" is a pause at the end of a script, which the next action ends. */
export type Mode = "playing" | "paused" | "ended";

export class Player {
  mode: Mode = "paused";
  /** 0 is automatic. */
  speed = 0;
  routine = false;
  /** The key that is shown; empty: that of the latest request. */
  key = "";
  view: View | undefined;
  link = "";
  /** What was wrong with the latest command of the visitor. */
  problem = "";
  /** Is called after each reply. */
  onView: (view: View) => void = () => {};
  /** Is called before the first view of a new cluster. */
  onNewCluster: (view: View) => void = () => {};
  /** Is called when the simulator has stopped for good. */
  onFailure: (error: Error) => void = () => {};

  private readonly worker = new Worker("worker.js");
  private readonly address = new Address();
  /** Who waits for the answers of the worker, the oldest first. */
  private readonly waiting: ((reply: Reply) => void)[] = [];
  private lastFrame = 0;
  /** Whether to pause at the end of the script. */
  private pausesAtEnd = false;

  async start(commit: string): Promise<void> {
    this.worker.onerror = () => this.onFailure(new Error("worker.js cannot be loaded"));
    this.worker.onmessage = ({ data }: MessageEvent<string | Error>) => {
      if (typeof data === "string") this.waiting.shift()?.(JSON.parse(data) as Reply);
      else this.onFailure(data ?? new Error("the simulator has ended"));
    };
    await this.post(commit);
    requestAnimationFrame((now) => this.frame(now));
  }

  /** The whole run, with one action on each line. */
  get script(): string {
    return new URLSearchParams(this.link.split("#")[1]).get("actions") ?? "";
  }

  /** Begins with a new cluster and plays a script, or a link, to its end. */
  async play(command: "load" | "open", text: string, routine = false, name?: Name): Promise<void> {
    this.routine = routine;
    await this.run({ command, text }, "playing", name);
    this.pausesAtEnd = true;
  }

  /** Begins with a new cluster, executes actions, and lets the time run on. */
  async begin(nodes: number, actions = ""): Promise<void> {
    await this.run({ command: "do", text: `nodes ${nodes}; seed 1; ${actions}` }, "playing");
  }

  /** Executes actions now, and reports whether the cluster has accepted them. A cluster that the visitor has paused stays so. */
  async act(text: string): Promise<boolean> {
    const accepted = await this.run({ command: "do", text }, this.mode === "paused" ? "paused" : "playing");
    if (accepted && this.key && hasRequest.test(text)) {
      this.key = ""; // a write of another key than the shown one would look lost
      await this.run({ command: "view" });
    }
    return accepted;
  }

  /** Pauses, or goes on. From the end of a script it goes on without an end. */
  async toggle(): Promise<void> {
    if (this.view?.atEnd) this.pausesAtEnd = false;
    await this.run({ command: "view" }, this.mode === "playing" ? "paused" : "playing");
  }

  /** Executes a command of the visitor, and then changes to a mode, if one is given. It returns false after a refusal. */
  async run(command: Command, mode?: Mode, name?: Name): Promise<boolean> {
    document.body.setAttribute("aria-busy", "true");
    const reply = await this.send(command);
    this.problem = reply.problem ?? "";
    const accepted = !reply.problem || !!reply.new; // a link from another commit is played with a warning
    if (accepted) this.mode = mode ?? this.mode;
    if (accepted && command.command === "do") this.pausesAtEnd = false;
    if (reply.new && reply.view) {
      this.key = "";
      this.onNewCluster(reply.view);
    }
    // A wrong link begins no run, but it has an entry. It stays there to be corrected, until the visitor changes the run.
    if (reply.new || name?.visited) this.address.begin(`#${reply.link}`, name);
    if (this.waiting.length === 0) document.body.removeAttribute("aria-busy");
    this.show(reply);
    this.address.write();
    return accepted;
  }

  private frame(now: number): void {
    requestAnimationFrame((next) => this.frame(next));
    if (this.waiting.length > 0) return;
    const milliseconds = Math.min(now - this.lastFrame, longestFrame);
    this.lastFrame = now;
    if (this.mode !== "playing") return;
    void this.send({ command: "play", milliseconds, speed: this.speed }).then((reply) => {
      if (reply.view?.over || (reply.view?.atEnd && this.pausesAtEnd)) this.mode = "ended";
      const hasNews = outcomeOf(reply.view) !== outcomeOf(this.view);
      this.show(reply);
      if (hasNews || this.mode === "ended") this.address.write();
    });
  }

  private show({ view, link }: Reply): void {
    if (!view) return;
    this.view = view;
    this.link = new URL(`#${link}`, location.href).href;
    this.address.note(`#${link}`);
    this.onView(view);
  }

  private send(command: Command): Promise<Reply> {
    return this.post({ ...command, key: this.key, routine: this.routine });
  }

  private post(message: string | Request): Promise<Reply> {
    this.worker.postMessage(message);
    return new Promise((resolve) => this.waiting.push(resolve));
  }
}

/** Returns what has come of the actions so far, as text to compare. */
function outcomeOf(view: View | undefined): string {
  return JSON.stringify([view?.actions, view?.findings]);
}
