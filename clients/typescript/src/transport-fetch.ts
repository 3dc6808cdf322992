import type { Exchange, Head, Outgoing, Transport } from "./transport.js";

/** For browsers, and for programs that pass their own fetch. */
export function fetchTransport(url: URL, send: typeof fetch): Transport {
  return {
    send: (request) => exchange(url, send, request),
    closeIdle() {}, // fetch owns the connections
  };
}

function exchange(url: URL, send: typeof fetch, { method, target, headers, body }: Outgoing): Exchange {
  const controller = new AbortController();
  const init: RequestInit = {
    method,
    headers: new Headers(headers),
    body: (body ?? null) as BodyInit | null,
    signal: controller.signal,
    cache: "no-store", // otherwise a browser lets a request wait for others with the same URL
    redirect: "manual", // otherwise a write can turn into a read, which succeeds
  };
  let reader: ReadableStreamDefaultReader<Uint8Array> | undefined;
  async function begin(): Promise<Head> {
    const response = await send(url.origin + target, init);
    if (response.redirected) throw new Error("fetch has followed a redirect");
    reader = response.body?.getReader();
    return { status: response.status, header: (name) => response.headers.get(name) ?? undefined };
  }
  return { head: begin(), read: async () => (await reader?.read())?.value, cancel: () => controller.abort(), mayBeSent };
}

/** Node.js says why fetch has failed. Browsers do not, so there each request may have been sent. */
function mayBeSent(failure: unknown): boolean {
  const detail = (failure as { cause?: { code?: string; syscall?: string } } | undefined)?.cause;
  return detail?.code !== "ECONNREFUSED" && !["connect", "getaddrinfo"].includes(detail?.syscall ?? "");
}
