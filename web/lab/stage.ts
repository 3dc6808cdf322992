// Draws the nodes, their links and the messages, with the buttons that move the time.

import { ClusterDrawing, type ClusterNode, type Health, type Point } from "../shared/cluster.ts";
import { byId, el, fill, plural, svg } from "../shared/dom.ts";
import { setText, update } from "../shared/render.ts";
import type { Player } from "./player.ts";
import type { Message, NodeState, View } from "./protocol.ts";

/** With more messages under way than this, their names would cover each other. */
const maxNamedMessages = 6;
const clientRadius = 22;

const kinds = {
  client: "client",
  request: "read, write",
  hint: "hint",
  tree: "hash tree",
  forget: "tombstones",
  gossip: "gossip",
};

export function healthOf(node: NodeState | undefined): Health {
  if (!node || node.state === "off") return "dead";
  return node.state === "serving" ? "alive" : "suspected";
}

export class Stage {
  private readonly player: Player;
  private readonly drawing: ClusterDrawing;
  private readonly routine = byId("routine", HTMLInputElement);

  constructor(player: Player, onSelect: (node: string) => void) {
    this.player = player;
    this.drawing = new ClusterDrawing(onSelect);
    byId("drawing", HTMLElement).append(this.drawing.element);
    const entries = Object.entries(kinds).map(([kind, name]) => el("span", { class: `kind-${kind}` }, name));
    fill(byId("legend", HTMLElement), entries);

    button("rewind").onclick = () => player.run({ command: "goto", actions: 0 }, "paused");
    button("back").onclick = () => player.run({ command: "back" }, "paused");
    button("forward").onclick = () => player.run({ command: "forward" }, "paused");
    button("finish").onclick = () => player.run({ command: "finish" }, "ended");
    button("play").onclick = () => player.toggle();
    const speed = byId("speed", HTMLSelectElement);
    speed.onchange = () => {
      player.speed = Number(speed.value);
    };
    this.routine.onchange = () => {
      player.routine = this.routine.checked;
      void player.run({ command: "view" });
    };
  }

  draw(view: View, selected: string): void {
    const owners = view.key.copies.filter((copy) => copy.owner).map((copy) => copy.node);
    this.drawing.draw({
      nodes: view.nodes.map((node) => ({ ...describe(node), marked: owners.includes(node.id), selected: node.id === selected })),
      partitions: view.partitions,
      markedPartition: view.key.partition,
    });
    const cuts = view.nodes.map((node) => node.cut);
    update(this.drawing.below, cuts, () => this.drawLinks(view.nodes));
    const messages = [...(view.messages ?? []), ...(view.arrived ? [view.arrived] : [])];
    const named = messages.length <= maxNamedMessages && view.load.rate === 0;
    update(this.drawing.above, [messages, view.nodes.map(describePhi)], () => [
      view.nodes.map((node) => this.drawPhi(node)),
      messages.map((message) => this.drawMessage(message, named)),
    ]);
    byId("about-phi", HTMLElement).hidden = !this.player.routine;

    const time = byId("time", HTMLElement);
    setText(time, `${view.seconds.toFixed(3)} s`);
    time.dataset.fingerprint = view.fingerprint;
    setText(byId("arrived", HTMLElement), this.player.mode === "playing" ? "" : describeMoment(view));
    setText(button("play"), this.player.mode === "playing" ? "Pause" : "Play");
    button("rewind").disabled = button("back").disabled = view.atStart;
    button("finish").disabled = view.atEnd;
    button("forward").disabled = button("play").disabled = view.over;
    this.routine.checked = this.player.routine;
  }

  private drawLinks(nodes: NodeState[]): SVGElement[] {
    const links = nodes.flatMap((a, i) =>
      nodes.slice(i + 1).map((b) => {
        const [from, to] = [this.centre(a.id), this.centre(b.id)];
        return svg("line", { class: a.cut?.includes(b.id) ? "link cut" : "link", x1: from.x, y1: from.y, x2: to.x, y2: to.y });
      }),
    );
    return [...links, svg("g", { class: "clients" }, svg("circle", { r: clientRadius }), svg("text", {}, "clients"))];
  }

  private drawPhi(node: NodeState): SVGElement | undefined {
    if (!node.phi) return undefined;
    const { x, y } = this.centre(node.id);
    return svg("text", { class: "phi", "data-of": node.id, x, y: y - this.drawing.nodeRadius - 15 }, describePhi(node));
  }

  /** Draws a message between the edges of its sender and its receiver. One that is lost fades on its way. */
  private drawMessage(message: Message, named: boolean): SVGElement {
    const [from, to] = [this.centre(message.from), this.centre(message.to)];
    const length = Math.hypot(to.x - from.x, to.y - from.y);
    const edge = this.drawing.nodeRadius + 4;
    const along = edge + message.progress * (length - 2 * edge) * (message.lost ? 0.6 : 1);
    const x = from.x + ((to.x - from.x) * along) / length;
    const y = from.y + ((to.y - from.y) * along) / length;
    const degrees = (Math.atan2(to.y - from.y, to.x - from.x) * 180) / Math.PI;
    return svg(
      "g",
      { class: `message kind-${message.kind} ${message.lost ? "lost" : ""}`, transform: `translate(${x} ${y})` },
      svg("path", { d: "M 7 0 L -6 5.5 L -3 0 L -6 -5.5 Z", transform: `rotate(${degrees})` }),
      named && message.kind !== "gossip" && svg("text", { y: -13 }, message.name),
    );
  }

  /** Clients are in the middle. */
  private centre(id: string): Point {
    return this.drawing.position(id) ?? { x: 0, y: 0 };
  }
}

function button(id: string): HTMLButtonElement {
  return byId(id, HTMLButtonElement);
}

function describe(node: NodeState): ClusterNode {
  const caption = [
    node.state !== "serving" && !node.deadFor && node.state,
    node.deadFor && `dead for ${plural(node.deadFor.length, "peer")}`,
    node.suspectedBy && !node.deadFor && `suspected by ${node.suspectedBy.length}`,
    node.clock && `clock ${node.clock}`,
    node.slowDisk && "slow disk",
  ].filter(Boolean);
  return {
    id: node.id,
    health: healthOf(node),
    caption: caption.slice(0, 2).join(", ") || plural(node.keys, "key"),
    badge: node.hints > 0 ? plural(node.hints, "hint") : "",
  };
}

/** Returns the range of the values that the peers compute, such as "phi 4.1–5.3". */
function describePhi({ phi }: NodeState): string {
  if (!phi) return "";
  const format = (value: number) => (value < 100 ? value.toFixed(1) : "100+"); // phi has no upper limit
  const ends = new Set([Math.min(...phi), Math.max(...phi)].map(format));
  return `phi ${[...ends].join("–")}`;
}

function describeMoment({ arrived, over }: View): string {
  if (over) return "The hour of this cluster is over.";
  return arrived ? `${arrived.name} from ${arrived.from} ${arrived.lost ? "does not reach" : "reaches"} ${arrived.to}` : "";
}
