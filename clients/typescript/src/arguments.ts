// Plain JavaScript has no compiler that would notice a misspelled option or an argument too many.

import { Result } from "./results.js";

/** The type of the rest parameter that catches further arguments. */
export type None = [];

export const LIMITS = ["signal", "timeoutMs"];
export const READ = ["r", "w", "quorum", ...LIMITS];
export const WRITE = ["ttlMs", "expires", ...READ];

/** Throws TypeError if a call has further arguments, or an option that is not allowed. */
export function check(call: string, extra: unknown[], options: unknown = {}, allowed: readonly string[] = []): void {
  if (typeof options !== "object" || options === null || Symbol.iterator in options || "getTime" in options) {
    throw new TypeError(`the options of ${call} must be an object; it takes ${allowed.join(", ")}`);
  }
  // A result or a row can stand for its context.
  for (const name in options instanceof Result ? { context: options.context } : options) {
    if (allowed.includes(name) || Reflect.get(options, name) === undefined) continue;
    const advice = allowed.includes(`${name}Ms`) ? `use ${name}Ms` : `it takes ${allowed.join(", ")}`;
    throw new TypeError(`${call} does not take the option ${name}; ${advice}`);
  }
  if (extra.some((argument) => argument !== undefined)) throw new TypeError(`too many arguments for ${call}`);
}
