// Built-in modules are loaded without import statements, so that browsers and bundlers can use the same files.

/** Other runtimes imitate the modules of Node.js, but have a cheaper fetch. */
export const isNode = typeof globalThis.process?.getBuiltinModule === "function" && navigator.userAgent.startsWith("Node.js");

/** Runs a function when this turn of the event loop has handled its input. Browsers would delay a timer. */
export const afterTurn: (run: () => void) => void = isNode
  ? process.getBuiltinModule("node:timers").setImmediate
  : (run) => void Promise.resolve().then(run);

/** A longer timer would fire at once. */
export const MAX_TIMER_MS = 2 ** 31 - 1;

const listenersOf = new WeakMap<AbortSignal, Set<() => void>>();

/** Listens to a signal until the result is called. All requests share one listener, because Node.js warns about many. */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): (() => void) | undefined {
  if (!signal) return undefined;
  const listeners = listenersOf.get(signal) ?? new Set();
  listenersOf.set(signal, listeners.add(listener));
  signal.addEventListener("abort", notifyListeners);
  return () => {
    listeners.delete(listener);
    if (listeners.size === 0) signal.removeEventListener("abort", notifyListeners);
  };
}

function notifyListeners(this: AbortSignal): void {
  for (const listener of listenersOf.get(this) ?? []) listener();
}

/** Waits for a time, or until the signal is aborted. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const wake = () => {
      clearTimeout(timer);
      stopListening?.();
      resolve();
    };
    const timer = setTimeout(wake, signal?.aborted ? 0 : Math.min(ms, MAX_TIMER_MS));
    const stopListening = onAbort(signal, wake);
  });
}
