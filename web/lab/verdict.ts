// Says whether a promise is broken, and which rules were off.

import { byId, type Child, el } from "../shared/dom.ts";
import { update } from "../shared/render.ts";
import type { Player } from "./player.ts";
import type { Finding, Rule, View } from "./protocol.ts";

export function drawVerdict(view: View, player: Player, rules: Rule[]): void {
  const { findings = [], off = [], everOff = [], checked, lostWithDisks } = view;
  const broken = findings.length > 0;
  // The link changes as time passes. It is enough that it reaches the latest finding.
  update(byId("verdict", HTMLElement), [findings, off, everOff, checked, lostWithDisks], () => {
    const level = broken ? "bad" : off.length > 0 ? "warn" : "good";
    const named = rules.filter((rule) => (broken ? everOff : off).includes(rule.bug));
    const check = () => player.act("check");
    return el(
      "div",
      { class: `note ${level}` },
      el(
        "div",
        {},
        el("h2", {}, headline(view)),
        named.map((rule) => drawRule(rule, off.includes(rule.bug))),
        broken && everOff.length === 0 && drawReport(player.link),
        broken && drawFindings(findings),
      ),
      el("button", { id: "check", type: "button", onclick: check }, "Repair everything and judge"),
    );
  });
}

function headline({ findings = [], off = [], checked, lostWithDisks }: View): string {
  const [first] = findings;
  if (first?.kind === "other" && !checked) return `${first.text} Let the judge see whether a value is lost.`;
  if (first) return first.text;
  if (lostWithDisks) return "A write with W=1 was lost with its only disk. That is the price of W=1, and breaks no promise.";
  if (checked) return "The judge has compared the disks with all answers: nothing is lost, and nothing has come back.";
  return off.length > 0 ? "No promise is broken so far." : "All safety rules are on, and no promise is broken so far.";
}

function drawRule({ rule, failure }: Rule, isOff: boolean): Child {
  return [
    el("p", {}, el("b", {}, isOff ? "This rule is off: " : "This rule was off: "), rule),
    el("p", { class: "muted" }, el("b", {}, "Without it: "), failure),
  ];
}

function drawReport(link: string): Child {
  return [
    el("p", {}, "All rules were on, so you have found a bug. Please report it with ", el("a", { href: link }, "this link"), "."),
    el("input", { id: "replay", readonly: true, "aria-label": "Command that replays it", value: `make sim LINK='${link}'` }),
  ];
}

function drawFindings(findings: Finding[]): Child {
  const items = findings.map(({ text, detail }) => el("li", {}, text, " ", el("code", {}, detail)));
  return el("details", {}, el("summary", {}, "What the checkers say"), el("ul", {}, items));
}
