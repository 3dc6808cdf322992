// Sends requests to the HTTP API. The types of its answers are in schemas.ts.

import type { Health } from "../shared/cluster.ts";
import type { ErrorResponse } from "./schemas.ts";

/** An error that the node has answered with. */
export class Refusal extends Error {
  constructor(
    readonly code: string,
    message: string,
  ) {
    super(message);
  }
}

const timeoutMs = 15_000;

const unknownOutcome = " (the write may or may not be stored)";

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
  const isWrite = (init.method ?? "GET") !== "GET";
  const response = await fetch(path, { ...init, headers, signal: init.signal ?? AbortSignal.timeout(timeoutMs) }).catch(
    (error) => {
      throw isWrite ? new Error(messageOf(error) + unknownOutcome) : error;
    },
  );
  if (response.status < 400) return response;
  const body: Partial<ErrorResponse> = await response.json().catch(() => ({}));
  const message = body.error?.message ?? `the answer has the status ${response.status}`;
  // An answer without an error in JSON is a proxy's, which may have passed the write on.
  const isUnknown = body.error ? body.error.outcome === "unknown" : isWrite;
  throw new Refusal(body.error?.code ?? "", isUnknown ? message + unknownOutcome : message);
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
