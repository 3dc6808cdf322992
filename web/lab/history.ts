// Lists the actions with their results, and takes actions as text.

import { byId, el, fill } from "../shared/dom.ts";
import { update } from "../shared/render.ts";
import type { Player } from "./player.ts";
import type { Action, View } from "./protocol.ts";

export class History {
  private readonly player: Player;
  private readonly list = byId("actions", HTMLOListElement);
  private readonly link = byId("link", HTMLAnchorElement);
  private readonly drop = byId("drop", HTMLButtonElement);

  constructor(player: Player, usage: string[]) {
    this.player = player;
    fill(byId("usage", HTMLElement), usage.join("\n"));
    const line = byId("line", HTMLInputElement);
    byId("script", HTMLFormElement).onsubmit = async (event) => {
      event.preventDefault();
      if (await player.act(line.value)) line.value = "";
    };
    this.drop.onclick = () => player.run({ command: "drop" });
  }

  draw({ actions = [], done }: View): void {
    this.link.href = this.player.link;
    this.drop.disabled = done === actions.length;
    const drawAll = () =>
      actions.length === 0
        ? el("li", { class: "muted" }, "Nothing yet. Send a request, or break a node.")
        : actions.map((action, i) => this.drawAction(action, i, done));
    if (update(this.list, [actions, done], drawAll)) {
      const latest = this.list.children[done - 1];
      this.list.scrollTop = latest instanceof HTMLElement ? latest.offsetTop - this.list.clientHeight / 2 : 0;
    }
  }

  private drawAction({ wait, sentence, result }: Action, index: number, done: number): HTMLElement {
    const onclick = () => this.player.run({ command: "goto", actions: index + 1 }, "paused");
    return el(
      "li",
      { class: index < done ? "done" : "future" },
      el(
        "button",
        { id: `action-${index + 1}`, type: "button", title: "Go to this moment", onclick },
        !!wait && el("small", { class: "muted" }, `${wait} later`),
        sentence,
        !!result.text && el("small", { class: `result ${result.level}` }, result.text),
      ),
    );
  }
}
