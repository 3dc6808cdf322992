/** A key or a value. Strings are stored in UTF-8. */
export type Data = string | Uint8Array;

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** In a name that is not UTF-8, a byte above 127 is a lone surrogate, as in Python's "surrogateescape". */
const ESCAPED_BYTE = /[\udc80-\udcff]/u;
const ESCAPE_BASE = 0xdc00;

/** Returns the bytes of a value, or of a key, member or field name that the client has returned. */
export function toBytes(data: Data): Uint8Array {
  if (typeof data !== "string") {
    if (!ArrayBuffer.isView(data)) throw new TypeError(`keys and values must be strings or Uint8Arrays, not ${typeof data}`);
    return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
  }
  if (!ESCAPED_BYTE.test(data)) return encoder.encode(data);
  return Uint8Array.from(
    [...data].flatMap((c) => (ESCAPED_BYTE.test(c) ? c.charCodeAt(0) - ESCAPE_BASE : [...encoder.encode(c)])),
  );
}

/** Returns a value that the caller cannot change any more. It stays a string only if that string is valid Unicode. */
export function snapshot(data: Data): Data {
  return typeof data === "string" && data.isWellFormed() ? data : toBytes(data).slice();
}

export function concat(parts: Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(parts.reduce((size, part) => size + part.length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

export function toText(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

export function toBase64(data: Data): string {
  return toBytes(data).toBase64();
}

export function nameFromBase64(text: string): string {
  const bytes = Uint8Array.fromBase64(text);
  const name = toText(bytes);
  const isText = toBase64(name) === text;
  return isText ? name : String.fromCharCode(...Array.from(bytes, (byte) => (byte < 128 ? byte : ESCAPE_BASE + byte)));
}

export function hex(byte: number): string {
  return byte.toString(16).padStart(2, "0").toUpperCase();
}

/** Percent-encodes bytes. That includes slashes, so that fetch finds no "/../" to remove. */
export function percentEncode(data: Data): string {
  if (typeof data === "string" && data.isWellFormed()) return encodeURIComponent(data);
  return Array.from(toBytes(data), (byte) => String.fromCharCode(byte).replace(/[^\w.~!*'()-]/, `%${hex(byte)}`)).join("");
}

/** Returns a random ID. It must be unique, but need not be secret. */
export function uniqueId(): string {
  if (typeof crypto.randomUUID === "function") return crypto.randomUUID().replaceAll("-", "");
  // Pages without TLS have no randomUUID.
  return crypto.getRandomValues(new Uint8Array(16)).toHex();
}
