// How tests reach the nodes that test/clients has started.

export const addresses = process.env.DYNAMO_ADDR ?? "";

/** With these options, a busy machine causes no retry. */
export const patient = { timeoutMs: 60_000, attemptTimeoutMs: 60_000, shuffle: false };
