// Draws what each node stores of a key.

import { byId, el, plural } from "../shared/dom.ts";
import { drawKey, type KeyCopy, type KeyVersion } from "../shared/key.ts";
import { choose, update } from "../shared/render.ts";
import type { Player } from "./player.ts";
import type { Copy, NodeState, Version, View } from "./protocol.ts";
import { healthOf } from "./stage.ts";

export class Disks {
  private readonly shown = byId("shown", HTMLSelectElement);

  constructor(player: Player) {
    this.shown.onchange = () => {
      player.key = this.shown.value;
      void player.run({ command: "view" });
    };
  }

  draw({ keys = [], key, nodes }: View): void {
    update(this.shown, [keys, key.name], () => keys.map((name) => el("option", { value: name }, name)));
    choose(this.shown, key.name);
    update(byId("promised", HTMLElement), [key.partition, key.promised], () => [
      el("span", { class: "muted" }, `in partition ${key.partition}`),
      key.promised?.map(({ value, disks }) =>
        el("span", { class: `pill ${["bad", "warn"][disks] ?? "good"}` }, `${value} is on ${plural(disks, "disk")}`),
      ),
    ]);
    const copies = key.copies.map((copy) => describeCopy(copy, nodes));
    update(byId("copies", HTMLElement), copies, () => drawKey(copies));
  }
}

function describeCopy(copy: Copy, nodes: NodeState[]): KeyCopy {
  const described: KeyCopy = {
    node: copy.node,
    role: copy.owner ? "owner" : "fallback",
    health: healthOf(nodes.find((node) => node.id === copy.node)),
    versions: (copy.versions ?? []).map((version) => describeVersion(version, `clock ${copy.clock}`)),
  };
  const owners = [...(copy.hintFor ?? []), ...(copy.markerFor ?? []).map((owner) => `${owner} (marker)`)];
  if (owners.length > 0)
    described.hint = { owners, versions: (copy.hinted ?? []).map((version) => describeVersion(version, "")) };
  return described;
}

function describeVersion({ dot, value, tombstone, unsynced }: Version, detail: string): KeyVersion {
  return { dot, value, tombstone, detail: unsynced ? "in memory, not yet on the disk" : detail };
}
