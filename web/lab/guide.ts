// The tour, the challenges and the switches of the safety rules.

import { byId, type Child, el, fill } from "../shared/dom.ts";
import { update } from "../shared/render.ts";
import type { Name } from "./address.ts";
import type { Player } from "./player.ts";
import type { Content, Rule, View } from "./protocol.ts";

const tabs = { tour: "Tour", challenges: "Challenges", rules: "Safety rules" };
const goals = { lost: "Lose a value that was acknowledged or read.", revived: "Bring a deleted value back." };

/** Shows the controls that the first screen leaves out. */
export function showAllControls(): void {
  document.body.classList.remove("tour-only");
}

export class Guide {
  private readonly player: Player;
  private readonly content: Content;
  private tab = "tour";
  private step = 0;
  private challenge = 0;

  constructor(player: Player, content: Content) {
    this.player = player;
    this.content = content;
    fill(byId("rules", HTMLElement), this.drawRules());
    this.drawTabs();
  }

  /** Returns the step of the tour that a fragment of the address names, if it does. */
  stepAt(fragment: string): number | undefined {
    const step = fragment ? this.content.tour.findIndex((_, i) => fragment === fragmentOf(i)) : 0;
    return step < 0 ? undefined : step;
  }

  /** Plays a step of the tour. */
  async playStep(step: number, name: Name = { fragment: fragmentOf(step) }): Promise<void> {
    const scene = this.content.tour[step];
    if (!scene) return;
    this.tab = "tour";
    this.step = step;
    this.drawTabs();
    await this.player.play("load", scene.script, scene.routine, name);
  }

  draw({ off = [] }: View): void {
    for (const { bug } of this.content.rules) byId(`rule-${bug}`, HTMLInputElement).checked = !off.includes(bug);
    this.drawCompare();
  }

  /** The comparison needs a run that turns the rule of the challenge off. */
  private drawCompare(): void {
    const off = `off ${this.content.challenges[this.challenge]?.bug}`;
    byId("compare", HTMLButtonElement).disabled = !this.player.script.split("\n").includes(off);
  }

  /** Plays the present run again, without the actions that switch a rule. */
  private playWithRule(bug: string): Promise<void> {
    const lines = this.player.script.split("\n").filter((line) => line !== `off ${bug}` && line !== `on ${bug}`);
    return this.player.play("load", lines.join("\n"), this.player.routine);
  }

  private show(tab: string): void {
    showAllControls();
    this.tab = tab;
    this.drawTabs();
  }

  private drawTabs(): void {
    update(byId("tabs", HTMLElement), this.tab, () =>
      Object.entries(tabs).map(([tab, name]) =>
        button(`tab-${tab}`, name, () => this.show(tab), { "aria-pressed": String(tab === this.tab) }),
      ),
    );
    for (const tab of Object.keys(tabs)) byId(tab, HTMLElement).hidden = tab !== this.tab;
    update(byId("tour", HTMLElement), this.step, () => this.drawTour());
    update(byId("challenges", HTMLElement), this.challenge, () => this.drawChallenge());
    this.drawCompare();
  }

  private drawTour(): Child {
    const { tour } = this.content;
    const scene = tour[this.step];
    const last = this.step === tour.length - 1;
    const next = () => (last ? this.show("challenges") : this.playStep(this.step + 1));
    const steps = tour.map(({ title }, i) =>
      button(`step-${i + 1}`, String(i + 1), () => this.playStep(i), { title, "aria-pressed": String(i === this.step) }),
    );
    return [
      el("div", { class: "steps extra" }, steps),
      el("p", { id: "place", class: "muted" }, `A tour of Dynamo, step ${this.step + 1} of ${tour.length}`),
      el("h2", {}, scene?.title),
      el("p", {}, scene?.text),
      el(
        "div",
        { class: "row" },
        this.step > 0 && button("previous", "Previous", () => this.playStep(this.step - 1)),
        button("again", "Replay", () => this.playStep(this.step)),
        button("next", last ? "Now lose a write" : "Next step", next, { class: "primary" }),
      ),
    ];
  }

  private drawChallenge(): Child {
    const { challenges, rules } = this.content;
    const challenge = challenges[this.challenge];
    if (!challenge) return undefined;
    const { bug, nodes, steps, goal } = challenge;
    const onchange = () => {
      this.challenge = list.selectedIndex;
      this.drawTabs();
    };
    const options = challenges.map(({ title }, i) => el("option", { selected: i === this.challenge }, `${i + 1}. ${title}`));
    const list = el("select", { id: "challenge", "aria-label": "Challenge", onchange }, options);
    return [
      list,
      el("p", {}, el("b", {}, "Your goal: "), goals[goal]),
      el("p", {}, el("b", {}, "The rule that is off: "), rules.find((rule) => rule.bug === bug)?.rule),
      el(
        "div",
        { class: "row" },
        button("try", "Try it", () => this.player.begin(nodes, `off ${bug}`), { class: "primary" }),
        button("solve", "Play a solution", () => this.player.play("load", `nodes ${nodes}; off ${bug}; ${steps}`)),
        button("compare", "The same with the rule on", () => this.playWithRule(bug), {
          title: "Replay your attempt, or the solution, with the rule on",
        }),
      ),
    ];
  }

  private drawRules(): Child {
    const { rules } = this.content;
    const drawRule = ({ bug, rule, failure }: Rule) => {
      const onchange = () => this.player.act(`${box.checked ? "on" : "off"} ${bug}`);
      const box = el("input", { id: `rule-${bug}`, type: "checkbox", checked: true, onchange });
      return el("label", {}, box, el("span", {}, rule, el("small", { class: "muted" }, `Without it: ${failure}`)));
    };
    return [
      el(
        "p",
        { class: "muted" },
        "Clear a box to turn a rule off. A, B and C own a key, F is a fallback, and x and y are values.",
      ),
      rules.map((rule, i) => [rule.group !== rules[i - 1]?.group && el("h2", {}, rule.group), drawRule(rule)]),
    ];
  }
}

function fragmentOf(step: number): string {
  return `#step=${step + 1}`;
}

function button(id: string, label: string, onclick: () => unknown, attributes = {}): HTMLButtonElement {
  return el("button", { id, type: "button", onclick, ...attributes }, label);
}
