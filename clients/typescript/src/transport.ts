export interface Outgoing {
  method: string;
  /** The path with the query. */
  target: string;
  headers: Record<string, string>;
  body: string | Uint8Array | undefined;
}

export interface Head {
  status: number;
  /** Takes a name in lower case. */
  header(name: string): string | undefined;
}

/** One HTTP request that is under way. */
export interface Exchange {
  head: Promise<Head>;
  /** Returns the next part of the body, or nothing at its end. */
  read(): Promise<Uint8Array | undefined>;
  /** Lets a pending `head` or `read` fail. It has no effect after the end of the body. */
  cancel(): void;
  /** Reports whether the request may have left this process before a failure. */
  mayBeSent(failure: unknown): boolean;
}

/** Sends HTTP requests to one node. It never resends a request, and follows no redirect. */
export interface Transport {
  /** Calls `onSent` when the request leaves this process, if it can tell. */
  send(request: Outgoing, onSent: () => void): Exchange;
  closeIdle(): void;
}
