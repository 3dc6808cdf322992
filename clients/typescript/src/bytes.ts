import { isNode } from "./runtime.js";

/** A key or a value. Strings are stored in UTF-8. */
export type Data = string | Uint8Array;

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** In a name that is not UTF-8, a byte above 127 is a lone surrogate, as in Python's "surrogateescape". */
const ESCAPED_BYTE = /[\udc80-\udcff]/u;
const ESCAPE_BASE = 0xdc00;
const LONE_SURROGATE = /[\ud800-\udfff]/u;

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
  return typeof data === "string" && !LONE_SURROGATE.test(data) ? data : toBytes(data).slice();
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
  const bytes = toBytes(data);
  if (isNode) return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
  const step = 8192; // below the limit for the arguments of a call
  let binary = "";
  for (let at = 0; at < bytes.length; at += step)
    binary += Reflect.apply(String.fromCharCode, null, bytes.subarray(at, at + step));
  return btoa(binary);
}

export function fromBase64(text: string): Uint8Array {
  if (isNode) return new Uint8Array(Buffer.from(text, "base64"));
  const binary = atob(text);
  const bytes = new Uint8Array(binary.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = binary.charCodeAt(i);
  return bytes;
}

export function nameFromBase64(text: string): string {
  const bytes = fromBase64(text);
  const name = toText(bytes);
  const isText = toBase64(name) === text;
  return isText ? name : String.fromCharCode(...Array.from(bytes, (byte) => (byte < 128 ? byte : ESCAPE_BASE + byte)));
}

export function hex(byte: number): string {
  return byte.toString(16).padStart(2, "0").toUpperCase();
}

/** Percent-encodes bytes. That includes slashes, so that fetch finds no "/../" to remove. */
export function percentEncode(data: Data): string {
  if (typeof data === "string" && !LONE_SURROGATE.test(data)) return encodeURIComponent(data);
  return Array.from(toBytes(data), (byte) => String.fromCharCode(byte).replace(/[^\w.~!*'()-]/, `%${hex(byte)}`)).join("");
}

/** Returns a random ID. It must be unique, but need not be secret. */
export function uniqueId(): string {
  if (typeof globalThis.crypto?.randomUUID === "function") return crypto.randomUUID().replaceAll("-", "");
  // Pages without TLS have no randomUUID, and Node.js 18 has no global crypto.
  const bytes = new Uint8Array(16);
  return Array.from(globalThis.crypto?.getRandomValues(bytes) ?? bytes.map(() => Math.random() * 256), hex).join("");
}
