import type { ClientRequest, IncomingMessage } from "node:http";
import type { Exchange, Head, Transport } from "./transport.js";

const MAX_IDLE_MS = 30_000; // below the usual limits of load balancers
const MAX_HEADER_BYTES = 1 << 20; // a context has at most half of that
const LARGE_BODY_BYTES = 1 << 18; // a node that refuses a larger body closes the connection without reading it

/** For Node.js, where node:http takes a fraction of the CPU time of fetch. */
export function httpTransport(url: URL): Transport {
  const secure = url.protocol === "https:";
  const http = secure ? process.getBuiltinModule("node:https") : process.getBuiltinModule("node:http");
  const agent = new http.Agent({ keepAlive: true, timeout: MAX_IDLE_MS });
  const host = url.hostname.replace(/^\[|\]$/g, "");
  const port = url.port;
  return {
    send({ method, target, headers, body }, onSent) {
      const size = body === undefined ? 0 : Buffer.byteLength(body);
      const lines = ["Host", url.host, "Content-Length", String(size)]; // a list takes less CPU time than an object
      for (const [name, value] of Object.entries(headers)) lines.push(name, value);
      if (size > LARGE_BODY_BYTES) lines.push("Expect", "100-continue");
      const request = http.request({ agent, host, port, method, path: target, headers: lines, maxHeaderSize: MAX_HEADER_BYTES });
      if (size > LARGE_BODY_BYTES) request.once("continue", () => request.end(body));
      else request.end(body);
      return new HttpExchange(request, secure ? "secureConnect" : "connect", onSent);
    },
    closeIdle() {
      for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy();
    },
  };
}

class HttpExchange implements Exchange {
  readonly head: Promise<Head>;
  readonly #request: ClientRequest;
  #response: IncomingMessage | undefined;
  #connected = false;
  /** Continues a `read` that waits. */
  #wake: (() => void) | undefined;

  constructor(request: ClientRequest, connectEvent: string, onSent: () => void) {
    this.#request = request;
    const connected = () => {
      this.#connected = true;
      onSent();
    };
    request.on("socket", (socket) => (socket.connecting ? socket.once(connectEvent, connected) : connected()));
    this.head = new Promise((resolve, reject) => {
      request.on("error", reject).on("response", (response) => {
        const wake = () => this.#wake?.();
        this.#response = response.on("readable", wake).on("close", wake);
        resolve({ status: response.statusCode ?? 0, header: (name) => response.headers[name]?.toString() });
      });
    });
  }

  async read(): Promise<Uint8Array | undefined> {
    const response = this.#response;
    while (response && !response.destroyed) {
      const part = response.read();
      if (part) return part;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    if (!response?.readableEnded) throw new Error("the connection was closed");
    if (!this.#request.writableEnded) this.#request.destroy(); // the node has refused a large body
    return undefined;
  }

  cancel(): void {
    if (!this.#response?.readableEnded) (this.#response ?? this.#request).destroy();
  }

  mayBeSent(): boolean {
    return this.#connected;
  }
}
