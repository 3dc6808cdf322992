// Lists the actions with their results, and takes actions as text.

import { byId, el, fill } from "../shared/dom.ts";
import { setText, update } from "../shared/render.ts";
import type { Player } from "./player.ts";
import type { Action, View } from "./protocol.ts";

export class History {
  private readonly player: Player;
  private readonly list = byId("actions", HTMLOListElement);
  private readonly lastWait = byId("last-wait", HTMLElement);
  private readonly link = byId("link", HTMLAnchorElement);
  private readonly copied = byId("copied", HTMLElement);
  /** The number of actions when the link was copied. */
  private copiedActions = 0;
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
    this.link.onclick = (event) => {
      if (event.ctrlKey || event.metaKey || event.shiftKey) return; // the visitor wants the run in another tab
      event.preventDefault(); // following the link would play the run again from its beginning
      void this.copyLink();
    };
  }

  /** Removes the note about a copied link, which is to another run now. */
  forgetLink(): void {
    fill(this.copied);
  }

  private async copyLink(): Promise<void> {
    const { link, view } = this.player;
    this.copiedActions = view?.actions?.length ?? 0;
    try {
      await navigator.clipboard.writeText(link);
      fill(this.copied, "The link is copied.");
    } catch {
      // A page has no clipboard without TLS, except on localhost, and the visitor may refuse it.
      const field = el("input", { readonly: true, "aria-label": "Link to this run", value: link });
      fill(this.copied, "Copy it from here: ", field);
      field.select();
    }
  }

  draw({ actions = [], done, lastWait, atEnd }: View): void {
    this.link.href = this.player.link;
    if (actions.length !== this.copiedActions) this.forgetLink();
    this.drop.disabled = atEnd;
    setText(this.lastWait, lastWait ? `The run ends with a wait, of which ${lastWait} is left.` : "");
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
