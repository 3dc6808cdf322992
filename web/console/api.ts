// The parts of the HTTP API that the console uses.

import type { Health } from "../shared/cluster.ts";

export interface Member {
  id: string;
  address: string;
  zone: string;
  datacentre: string;
  status: string;
  state: string;
  partitions: number;
  refill?: { partitions: number; left: number };
}

export interface Availability {
  summary: string;
  available: boolean;
  strict: { may_fail: number };
}

/** GET /v1/status */
export interface Status {
  node: string;
  cluster: string;
  members: Member[];
  availability: Availability;
  /** Missing until the cluster has had a request for a guarded key. */
  guarded?: object;
  /** Missing unless datacentres have their own copies. The lag is missing until it has been measured. */
  replication?: { from: string; to: string; lag_seconds?: number; skipped?: string[] }[];
  layout: { version: number; partitions: number; replicas: number; r?: number; w?: number; phase: string };
}

/** GET /v1/layout */
export interface Progress {
  nodes: { id: string; partitions: number; next_partitions?: number }[];
}

export type Figure = "requests" | "failures" | "repairs" | "p50_ms" | "p99_ms";

export interface Report {
  /** Missing in the reports of older releases. */
  release?: string;
  keys: number;
  notes: { text: string; urgent: boolean; topic?: string }[];
  transition: { pulls: number; left: number };
  hints: { records: number };
  room?: { state: string; free_bytes: number; total_bytes: number };
  caches?: { database: number; bytes: number; limit_bytes: number; allowed_bytes: number; evictions: number }[];
  clock_offset_seconds?: number;
  history: Record<Figure | "time", number[]>;
}

export interface ClusterEvent {
  time: string;
  node?: string;
  text: string;
  warning?: boolean;
}

/** GET /v1/overview */
export interface Overview {
  nodes: { id: string; error?: string; report?: Report }[];
  events?: ClusterEvent[];
}

/** GET /v1/rights/{key} */
export interface Rights {
  read: boolean;
  write: boolean;
  admin: boolean;
}

export interface StoredVersion {
  dot: { actor: string; counter: number };
  timestamp: string;
  tombstone: boolean;
  expires?: string;
  ended?: boolean;
  bytes: number;
}

export interface StoredSet {
  content?: { type: string };
  siblings: StoredVersion[];
  omitted?: number;
}

/** GET /v1/explain/{key} */
export interface Explanation {
  partition: number;
  equal: boolean;
  nodes: {
    id: string;
    role: string;
    /** Set for an owner in another datacentre. */
    datacentre?: string;
    status: string;
    error?: string;
    missing?: number;
    refilling?: boolean;
    held?: { copy: StoredSet; hint?: { owners: { id: string }[]; kept: StoredSet } };
  }[];
}

/** An error that the node has answered with. */
export class Refusal extends Error {
  constructor(
    readonly code: string,
    message: string,
    readonly headers: Headers,
  ) {
    super(message);
  }
}

const timeoutMs = 15_000;

/** NAME:SECRET of the user is in the session storage, so that it ends with the tab and no other page can send it. */
const credentialsItem = "credentials";

export function signIn(name: string, secret: string): void {
  // The file that `dynamo user add` prints has NAME:SECRET, and people paste all of it.
  const whole = name === "" || secret.startsWith(`${name}:`);
  sessionStorage.setItem(credentialsItem, whole ? secret : `${name}:${secret}`);
}

export function signOut(): void {
  sessionStorage.removeItem(credentialsItem);
}

export function userName(): string | undefined {
  return sessionStorage.getItem(credentialsItem)?.split(":")[0];
}

/** Sends a request. The path is relative, so that a proxy may serve the node below a prefix. It throws a Refusal for an error. */
export async function request(path: string, init: RequestInit = {}): Promise<Response> {
  const headers = new Headers(init.headers);
  headers.set("Dynamo-Console", "1");
  const credentials = sessionStorage.getItem(credentialsItem);
  if (credentials !== null) {
    headers.set("Authorization", `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(credentials)))}`);
  }
  const response = await fetch(path, { ...init, headers, signal: init.signal ?? AbortSignal.timeout(timeoutMs) });
  if (response.status < 400) return response;
  const body: { error?: { code: string; message: string; outcome?: string } } = await response.json().catch(() => ({}));
  const message = body.error?.message ?? `the answer has the status ${response.status}`;
  const outcome = body.error?.outcome === "unknown" ? " (the write may or may not be stored)" : "";
  throw new Refusal(body.error?.code ?? "", message + outcome, response.headers);
}

export async function getJSON<T>(path: string, signal?: AbortSignal): Promise<T> {
  return (await request(path, { signal })).json();
}

/** Adds the usual timeout to a signal. */
export function withTimeout(signal: AbortSignal): AbortSignal {
  return AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
}

export function isRefusal(error: unknown, code: string): error is Refusal {
  return error instanceof Refusal && error.code === code;
}

export function messageOf(error: unknown): string {
  if (error instanceof TypeError || error instanceof DOMException) return `the node does not answer (${error.message})`;
  return error instanceof Error ? error.message : String(error);
}

export function healthOf(status: string): Health {
  return status === "alive" || status === "suspected" ? status : "dead";
}
