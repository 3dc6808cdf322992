import { nameFromBase64, toBytes, toText } from "./bytes.js";
import type { Reply } from "./wire.js";

export interface ValueJson {
  data?: string;
  value?: string;
  value_base64?: string;
  timestamp: string;
  expires?: string;
}

export interface ContentJson {
  values?: ValueJson[];
  context?: string;
  members?: string[];
  members_base64?: string[];
  fields?: Record<string, string>;
  fields_base64?: Record<string, string | null>;
}

export interface RowJson extends ContentJson {
  row?: string;
  row_base64?: string;
  omitted?: boolean;
}

/** The values of a key, newest first. A write with `context` replaces all of them; the context "" covers no value. */
export class Result {
  readonly #expiry: string | undefined;

  constructor(
    readonly siblings: Uint8Array[],
    readonly context: string | undefined,
    expiry?: string,
  ) {
    this.#expiry = expiry;
  }

  /** @internal When the key of a get expires. */
  get expiry(): string | undefined {
    return this.#expiry;
  }

  /** The newest sibling, or undefined if the key does not exist. */
  get value(): Uint8Array | undefined {
    return this.siblings[0];
  }

  /** `value`, decoded from UTF-8. */
  get text(): string | undefined {
    return this.value && toText(this.value);
  }

  /** `siblings`, decoded from UTF-8. */
  get texts(): string[] {
    return this.siblings.map(toText);
  }
}

/** A row of a range or watch. */
export class Row extends Result {
  readonly key: string;
  readonly members: Set<string>;
  readonly fields: Map<string, Uint8Array>;
  /** The content has more than 2 MiB; read it by its key. */
  readonly omitted: boolean;

  constructor(json: RowJson) {
    super(siblingsOf(json.values), json.context ?? "");
    this.key = json.row ?? nameFromBase64(json.row_base64 ?? "");
    this.members = membersOf(json);
    this.fields = fieldsOf(json);
    this.omitted = json.omitted ?? false;
  }

  /** JSON.stringify would write each Set and Map as {}. */
  toJSON(): object {
    return { ...this, members: [...this.members], fields: Object.fromEntries(this.fields) };
  }
}

/** Converts the answer to a single get. */
export function resultOf(reply: Reply): Result {
  const context = reply.context ?? "";
  if (reply.status === 300) return resultOfValues(reply.json<{ siblings: ValueJson[] }>().siblings, context);
  return new Result(reply.status === 404 ? [] : [reply.body], context, reply.expiry);
}

/** Converts the siblings of a key. The key expires with the newest one. */
export function resultOfValues(values: ValueJson[] | undefined, context: string): Result {
  return new Result(siblingsOf(values), context, newestFirst(values)[0]?.expires);
}

function newestFirst(values: ValueJson[] = []): ValueJson[] {
  // Timestamps are in UTC, with fractions of any length. Without the Z they sort as text.
  const time = (v: ValueJson) => v.timestamp.slice(0, -1);
  return values.sort((a, b) => Number(time(a) < time(b)) - Number(time(a) > time(b)));
}

function siblingsOf(values: ValueJson[] | undefined): Uint8Array[] {
  return newestFirst(values).map((v) => (v.value ? toBytes(v.value) : Uint8Array.fromBase64(v.data ?? v.value_base64 ?? "")));
}

export function membersOf(json: ContentJson): Set<string> {
  return new Set([...(json.members ?? []), ...(json.members_base64 ?? []).map(nameFromBase64)]);
}

export function fieldsOf(json: ContentJson): Map<string, Uint8Array> {
  const fields = new Map(Object.entries(json.fields ?? {}).map(([name, value]) => [name, toBytes(value)]));
  for (const [name, value] of Object.entries(json.fields_base64 ?? {}))
    fields.set(nameFromBase64(name), Uint8Array.fromBase64(value ?? ""));
  return fields;
}
