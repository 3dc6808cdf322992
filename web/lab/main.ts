// The laboratory: starts the simulator, and connects it with the parts of the page.

import "./lab.css";
import { byId } from "../shared/dom.ts";
import { choose, setText } from "../shared/render.ts";
import { Controls } from "./controls.ts";
import { Disks } from "./disks.ts";
import { Guide, showAllControls } from "./guide.ts";
import { History } from "./history.ts";
import { Player } from "./player.ts";
import type { Content } from "./protocol.ts";
import { Stage } from "./stage.ts";
import { drawVerdict } from "./verdict.ts";

async function start(): Promise<void> {
  if (location.protocol === "file:") throw new Error("browsers run it only from a web server; try `make lab-serve`");
  const response = await fetch("content.json");
  if (!response.ok) throw new Error(`content.json: ${response.status} ${response.statusText}`);
  const content = (await response.json()) as Content;

  const player = new Player();
  const controls = new Controls(player);
  const stage = new Stage(player, (node) => {
    showAllControls();
    controls.select(node);
  });
  const guide = new Guide(player, content);
  const history = new History(player, content.usage);
  const parts = [controls, guide, new Disks(player), history];
  player.onFailure = showFailure;
  const size = byId("size", HTMLSelectElement);
  player.onNewCluster = ({ nodes }) => {
    choose(size, String(nodes.length));
    history.forgetLink();
  };
  player.onView = (view) => {
    for (const part of parts) part.draw(view);
    stage.draw(view, controls.selected);
    drawVerdict(view, player, content.rules);
    drawProblem(player.problem);
  };
  byId("dismiss", HTMLButtonElement).onclick = () => player.run({ command: "view" });
  byId("new", HTMLButtonElement).onclick = () => player.begin(Number(size.value));
  byId("show-all", HTMLButtonElement).onclick = () => {
    showAllControls();
    size.focus(); // the button that had the focus is gone
  };

  await player.start(content.commit);
  const openAddress = async () => {
    const name = { fragment: location.hash, visited: true };
    const step = guide.stepAt(name.fragment);
    if (step !== undefined) return guide.playStep(step, name);
    showAllControls();
    await player.play("open", name.fragment, false, name);
  };
  window.onhashchange = openAddress;
  await guide.playStep(0, { fragment: "", visited: true }); // it stays if the link is wrong
  if (location.hash) await openAddress();
  byId("loading", HTMLElement).hidden = true;
  for (const element of document.querySelectorAll("main, #start-over")) element.removeAttribute("hidden");
}

function drawProblem(problem: string): void {
  setText(byId("problem", HTMLElement), problem);
  byId("refusal", HTMLElement).hidden = !problem;
}

function showFailure(error: unknown): void {
  const note = byId("loading", HTMLElement);
  note.textContent = `The laboratory cannot run: ${error instanceof Error ? error.message : error}`;
  note.className = "note bad";
  note.hidden = false;
}

start().catch(showFailure);
