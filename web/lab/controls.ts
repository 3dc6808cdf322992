// The buttons for requests and faults. Each of them executes an action, as a script would.

import { byId, type Child, el } from "../shared/dom.ts";
import { choose, setText, update } from "../shared/render.ts";
import type { Player } from "./player.ts";
import type { NodeState, View } from "./protocol.ts";

const clocks = { "0s": "right", "-10m": "10 min behind", "-4h": "4 h behind", "10m": "10 min ahead", "4h": "4 h ahead" };

export class Controls {
  /** The node that gets requests and faults. */
  selected = "n1";

  private readonly player: Player;
  private readonly via = byId("via", HTMLSelectElement);
  private readonly clients = byId("clients", HTMLSelectElement);
  private readonly duplicate = byId("duplicate", HTMLInputElement);

  constructor(player: Player) {
    this.player = player;
    for (const verb of ["put", "get", "delete"]) byId(verb, HTMLButtonElement).onclick = () => this.request(verb);
    this.via.onchange = () => this.select(this.via.value);
    this.clients.onchange = () => player.act(`clients ${this.clients.value}`);
    this.duplicate.onchange = () => player.act(`duplicate ${this.duplicate.checked ? "10s" : "0s"}`);
  }

  select(node: string): void {
    this.selected = node;
    void this.player.run({ command: "view" });
  }

  draw(view: View): void {
    const ids = view.nodes.map((node) => node.id);
    if (!ids.includes(this.selected)) this.selected = "n1";
    update(this.via, ids, () => ids.map((id) => el("option", {}, id)));
    choose(this.via, this.selected);
    choose(this.clients, String(view.load.rate));
    this.duplicate.checked = view.duplicates;
    const { sent, succeeded, failed } = view.load;
    setText(byId("load", HTMLElement), sent > 0 ? `${sent} sent, ${succeeded} succeeded, ${failed} failed` : "");

    const node = view.nodes.find((node) => node.id === this.selected);
    if (node) {
      const shown = [ids, node.id, node.state, node.cut, node.clock, node.slowDisk, node.hasSnapshot];
      update(byId("node", HTMLElement), shown, () => this.drawFaults(node, ids));
      if (this.player.problem) choose(byId("clock", HTMLSelectElement), node.clock ?? "0s");
    }
  }

  private request(verb: string): void {
    const field = (id: string) => JSON.stringify(byId(id, HTMLInputElement).value);
    const choice = (id: string) => byId(id, HTMLSelectElement).value;
    const quorum = choice("quorum") === "2" ? "" : `${verb === "get" ? "r" : "w"}=${choice("quorum")}`;
    const value = verb === "put" ? field("value") : "";
    const action = [verb, choice("client"), this.selected, field("key"), value, quorum, choice("strict")].join(" ");
    void this.player.act(action);
  }

  private drawFaults(node: NodeState, ids: string[]): Child {
    const { id, cut = [] } = node;
    const off = node.state === "off";
    const isolated = cut.length === ids.length - 1;
    const button = (name: string, label: string, action: string, attributes = {}) =>
      el("button", { id: name, type: "button", onclick: () => this.player.act(action), ...attributes }, label);
    const link = (other: string) => {
      const isCut = cut.includes(other);
      const attributes = { "aria-pressed": String(isCut), title: `Cut or mend the link between ${id} and ${other}` };
      return button(`link-${other}`, other, `${isCut ? "mend" : "cut"} ${id} ${other}`, attributes);
    };
    const clock = el("select", {
      id: "clock",
      "aria-label": "Clock",
      onchange: () => this.player.act(`clock ${id} ${clock.value}`),
    });
    for (const [value, label] of Object.entries(clocks)) clock.add(new Option(label, value));
    choose(clock, node.clock ?? "0s");
    return [
      el("h2", {}, `Break ${id} `, el("small", { class: "muted" }, "or click on another node")),
      group("Power", [
        button("power", off ? "Start" : "Kill", `${off ? "start" : "kill"} ${id}`),
        button("pause", "Pause 5 s", `pause ${id} 5s`, { disabled: off || node.state === "paused" }),
      ]),
      group("Cut", [
        button("isolate", "all", `${isolated ? "connect" : "isolate"} ${id}`, { "aria-pressed": String(isolated) }),
        ids.filter((other) => other !== id).map(link),
      ]),
      group("Disk", [
        button("slow", "Slow", `slow ${id} ${node.slowDisk ? "0s" : "10s"}`, { "aria-pressed": String(!!node.slowDisk) }),
        button("wipe", "Wipe", `wipe ${id}`),
        button("snapshot", "Copy", `snapshot ${id}`, { title: "Take a snapshot of the disk" }),
        button("revert", "Revert", `revert ${id}`, { disabled: !node.hasSnapshot, title: "Go back to the snapshot" }),
      ]),
      group("Clock", [clock, button("wait", "Wait 8 min", "wait 8m", { title: "Long enough to remove a tombstone" })]),
    ];
  }
}

function group(name: string, controls: Child): HTMLElement {
  return el("div", { class: "faults" }, el("span", { class: "muted" }, name), el("div", { class: "row" }, controls));
}
