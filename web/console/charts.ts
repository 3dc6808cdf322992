// Draws the history of the nodes, with a chart for each figure.

import { byId, colourClass, el, fill, svg } from "../shared/dom.ts";
import { Axes } from "./axes.ts";
import { clock, short } from "./format.ts";
import type { Figure, History } from "./history.ts";

/** A node with a line in the charts. */
export interface Line {
  id: string;
  colour: number;
}

/** A line with a value, or null, for each time. */
interface Series extends Line {
  values: (number | null)[];
}

/** The legend of a chart has room for the highest values of so many nodes. */
const maxInLegend = 5;
/** More lines than these are drawn thinner. */
const maxThickLines = 8;

class Chart {
  readonly element: HTMLElement;
  private readonly legend = el("div", { class: "legend" });
  private readonly picture = svg("svg");
  /** The cursor has its own layer, so that moving it does not paint the lines again. */
  private readonly overlay = svg("svg", { class: "cursor" });
  private readonly area = el("div", { class: "plot", "aria-hidden": "true" }, this.picture, this.overlay);
  private axes = new Axes(this.area, [], 0);
  private times: number[] = [];
  private series: Series[] = [];
  /** The time at the cursor. */
  private cursor: number | undefined;

  /** choose moves the cursors of all charts to a time, or hides them. */
  constructor(
    private readonly figure: Figure,
    title: string,
    private readonly choose: (time?: number) => void,
  ) {
    const label = `${title}; the arrow keys choose a time`;
    const attributes = { id: `chart-${figure}`, class: "chart", tabindex: 0, role: "group", "aria-label": label };
    this.element = el("div", attributes, el("h3", {}, title), this.area, this.legend);
    this.element.addEventListener("keydown", (event) => this.followKey(event));
    this.element.addEventListener("blur", () => {
      if (!document.querySelector(".plot:hover")) choose();
    });
    this.area.addEventListener("mousemove", (event) => this.followMouse(event));
    this.area.addEventListener("mouseleave", () => choose());
    new ResizeObserver(() => this.drawLines()).observe(this.area);
  }

  draw(history: History, times: number[], lines: Line[]): void {
    this.times = times;
    this.series = lines.map((line) => ({ ...line, values: times.map((time) => history.value(line.id, this.figure, time)) }));
    this.drawLines();
  }

  setCursor(time: number | undefined): void {
    this.cursor = time;
    fill(this.overlay, time !== undefined && this.times.includes(time) && this.drawCursor(time));
    this.drawLegend();
  }

  /** Returns the index of the time at the cursor, or else of the latest time. */
  private shownIndex(): number {
    const at = this.times.indexOf(this.cursor ?? Number.NaN);
    return at < 0 ? this.times.length - 1 : at;
  }

  private drawLines(): void {
    const highest = Math.max(0, ...this.series.map(({ values }) => Math.max(...values.map((value) => value ?? 0))));
    this.axes = new Axes(this.area, this.times, highest);
    const width = this.series.length > maxThickLines ? 1 : 1.6;
    const paths = this.series.map(({ colour, values }) =>
      svg("path", { class: colourClass(colour), "stroke-width": width, d: this.pathOf(values) }),
    );
    fill(this.picture, this.times.length > 0 && [this.axes.draw(), paths]);
    this.setCursor(this.cursor);
  }

  /** A missing value leaves a gap. Each part begins with a step of no length, so that a single value shows as a dot. */
  private pathOf(values: Series["values"]): string {
    const steps = this.times.map((time, i) => {
      const value = values[i];
      if (typeof value !== "number") return "";
      const point = `${this.axes.x(time)} ${this.axes.y(value)}`;
      return typeof values[i - 1] === "number" ? `L${point}` : `M${point}h0`;
    });
    return steps.join("");
  }

  /** Returns the nodes of the legend with their values. A missing value is -1. */
  private shownValues(): (Line & { value: number })[] {
    const at = this.shownIndex();
    const shown = this.series.map(({ id, colour, values }) => ({ id, colour, value: values[at] ?? -1 }));
    return shown.length > maxInLegend ? shown.sort((a, b) => b.value - a.value).slice(0, maxInLegend) : shown;
  }

  private drawCursor(time: number): SVGElement[] {
    const x = this.axes.x(time);
    const dots = this.shownValues()
      .filter(({ value }) => value >= 0)
      .map(({ colour, value }) => svg("circle", { class: colourClass(colour), cx: x, cy: this.axes.y(value), r: 3.5 }));
    return [svg("line", { x1: x, x2: x, y1: this.axes.top, y2: this.axes.bottom }), ...dots];
  }

  private drawLegend(): void {
    const time = this.times[this.shownIndex()];
    if (time === undefined) {
      fill(this.legend, "The first values appear in a few seconds.");
      return;
    }
    fill(
      this.legend,
      el("time", {}, clock(new Date(time * 1000))),
      this.shownValues().map(({ id, colour, value }) =>
        el("span", { class: colourClass(colour) }, el("b", {}, id), " ", value < 0 ? "–" : short(value)),
      ),
    );
  }

  private followKey(event: KeyboardEvent): void {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (!step) return;
    event.preventDefault();
    this.choose(this.times[this.shownIndex() + step] ?? this.cursor);
  }

  private followMouse(event: MouseEvent): void {
    const x = event.clientX - this.area.getBoundingClientRect().left;
    const distances = this.times.map((time) => Math.abs(this.axes.x(time) - x));
    this.choose(this.times[distances.indexOf(Math.min(...distances))]);
  }
}

export class Charts {
  private readonly choose = (time?: number): void => {
    for (const chart of this.charts) chart.setCursor(time);
  };

  private readonly charts = [
    new Chart("requests", "Requests per second", this.choose),
    new Chart("p50_ms", "Latency p50, in ms", this.choose),
    new Chart("p99_ms", "Latency p99, in ms", this.choose),
    new Chart("failures", "Failures per second", this.choose),
    new Chart("repairs", "Repaired copies per second", this.choose),
  ];

  constructor() {
    byId("charts", HTMLElement).append(...this.charts.map((chart) => chart.element));
  }

  draw(history: History, times: number[], lines: Line[]): void {
    for (const chart of this.charts) chart.draw(history, times, lines);
  }
}
