// Collects the samples that the nodes report.

import type { Overview, Series } from "./schemas.ts";

/** The seconds between two samples, and those for which a sample is kept. The nodes use the same numbers. */
const interval = 5;
const length = 3600;

export type Figure = Exclude<keyof Series, "time">;

type Sample = Record<Figure, number | undefined>;

export class History {
  /** By node and Unix time. */
  private readonly samples = new Map<string, Map<number, Sample>>();
  /** The nodes that have answered the latest overview. */
  private answered = new Set<string>();
  /** When an overview last left no gap in the samples, in Unix milliseconds. */
  private completeAt = 0;

  /** Returns how many seconds of history the next overview must have. */
  missingSeconds(): number {
    return Math.min(length, Math.ceil(Math.abs(Date.now() - this.completeAt) / 1000) + 2 * interval);
  }

  /** Adds an overview with so many seconds of history. */
  add(overview: Overview, seconds: number): void {
    const answered = new Set(overview.nodes.filter((node) => node.report).map((node) => node.id));
    const returned = [...answered].some((id) => !this.answered.has(id));
    this.completeAt = returned && seconds < length ? 0 : Date.now();
    this.answered = answered;
    for (const { id, report } of overview.nodes) {
      if (!report) continue;
      const h = report.history;
      const samples = this.samples.get(id) ?? new Map<number, Sample>();
      this.samples.set(id, samples);
      for (const [i, time] of h.time.entries()) {
        const latencies = { p50_ms: h.p50_ms[i] || undefined, p99_ms: h.p99_ms[i] || undefined }; // 0 means none
        samples.set(time, { requests: h.requests[i], failures: h.failures[i], repairs: h.repairs[i], ...latencies });
      }
      const oldest = (h.time.at(-1) ?? 0) - length;
      for (const time of samples.keys()) if (time <= oldest) samples.delete(time);
    }
  }

  /** Returns the times of all samples of the last hour. That ends with the latest sample of a node, such as the console's own. */
  times(node: string): number[] {
    const last = Math.max(0, ...(this.samples.get(node)?.keys() ?? []));
    if (last === 0) return [];
    const hour = Array.from({ length: length / interval }, (_, i) => last - length + (i + 1) * interval);
    const all = [...this.samples.values()];
    return hour.slice(hour.findIndex((time) => all.some((samples) => samples.has(time))));
  }

  value(node: string, figure: Figure, time: number): number | null {
    return this.samples.get(node)?.get(time)?.[figure] ?? null;
  }
}
