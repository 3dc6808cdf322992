// Maps times and values to the pixels of a chart, and draws its axes.

import { svg } from "../shared/dom.ts";
import { clock, short } from "./format.ts";

/** The pixels around the lines, which have room for the labels. */
const margin = { top: 10, right: 12, bottom: 24, left: 46 };
/** The pixels that a label of a time needs, with the space beside it. */
const timeWidth = 68;
/** The seconds between two labels. */
const timeSteps = [5, 10, 15, 30, 60, 120, 300, 600, 900];
const longestTimeStep = 1800;
const leastSeconds = 60;
/** The most lines of the grid above 0. */
const maxGridLines = 4;

export class Axes {
  readonly top = margin.top;
  readonly bottom: number;
  private readonly right: number;
  private readonly start: number;
  private readonly end: number;
  private readonly ceiling: number;

  /** The times are Unix seconds in ascending order. The values reach from 0 to highest. */
  constructor(area: Element, times: number[], highest: number) {
    this.bottom = area.clientHeight - margin.bottom;
    this.right = Math.max(margin.left + 1, area.clientWidth - margin.right);
    this.end = times.at(-1) ?? 0;
    this.start = Math.min(times[0] ?? 0, this.end - leastSeconds);
    this.ceiling = (highest || 1) * 1.15;
  }

  x(time: number): number {
    return toTenths(margin.left + ((time - this.start) / (this.end - this.start)) * (this.right - margin.left));
  }

  y(value: number): number {
    return toTenths(this.bottom - (value / this.ceiling) * (this.bottom - this.top));
  }

  draw(): SVGElement[] {
    return [...this.drawValues(), ...this.drawTimes()];
  }

  private drawValues(): SVGElement[] {
    const least = this.ceiling / maxGridLines;
    const power = 10 ** Math.floor(Math.log10(least));
    const step = power * ([1, 2, 5].find((factor) => factor * power >= least) ?? 10);
    return multiples(step, 0, this.ceiling).flatMap((value) => {
      const y = this.y(value);
      return [
        svg("line", { x1: margin.left, x2: this.right, y1: y, y2: y }),
        svg("text", { x: margin.left - 6, y: y + 4, "text-anchor": "end" }, short(value)),
      ];
    });
  }

  private drawTimes(): SVGElement[] {
    const step = timeSteps.find((seconds) => this.x(this.start + seconds) - margin.left >= timeWidth) ?? longestTimeStep;
    const label = (time: number) => clock(new Date(time * 1000)).slice(0, step < 60 ? 8 : 5);
    return multiples(step, this.start, this.end)
      .filter((time) => this.x(time) + timeWidth / 2 <= this.right + margin.right)
      .map((time) => svg("text", { x: this.x(time), y: this.bottom + 16, "text-anchor": "middle" }, label(time)));
  }
}

function toTenths(pixels: number): number {
  return Math.round(pixels * 10) / 10;
}

function multiples(step: number, from: number, to: number): number[] {
  const first = Math.ceil(from / step);
  return Array.from({ length: Math.floor(to / step) - first + 1 }, (_, i) => (first + i) * step);
}
