// Nodes count with 64 bits, but a number of JavaScript is exact only below 2^53.

import { toText } from "./bytes.js";
import { DynamoError } from "./errors.js";
import type { Reply } from "./wire.js";

/** Returns the digits of an amount. It refuses a number that JavaScript may have rounded. */
export function digitsOf(amount: number | bigint): string {
  if (typeof amount === "number" && !Number.isSafeInteger(amount))
    throw new RangeError(`the amount is ${amount}; it must be an integer below 2^53, or a bigint`);
  return String(BigInt(amount));
}

/** Returns the number in the answer to a read or an increment, which is 0 for a missing key. */
export function numberOf(reply: Reply, call: "read" | "increment"): number {
  const { value = 0 } = reply.json<{ value?: number }>();
  if (Number.isSafeInteger(value)) return value;
  const digits = /"value":\s*(-?\d+)/.exec(toText(reply.body))?.[1];
  const mayBeStored = call === "increment";
  const subject = mayBeStored ? "the increment has counted, but its result" : "the counter's value";
  throw new DynamoError(`${subject} ${digits} is too large for an exact number; read it as text`, "inexact", { mayBeStored });
}
