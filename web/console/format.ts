// Turns numbers, times and bytes into text.

export type Bytes = Uint8Array<ArrayBuffer>;

const plain = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
const compact = new Intl.NumberFormat("en", { maximumSignificantDigits: 3, notation: "compact" });

/** Returns a number with three significant digits, such as 1,250 or 12.5K. */
export function short(n: number): string {
  return (n < 10_000 ? plain : compact).format(n);
}

export function size(bytes: number): string {
  const power = Math.min(5, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return power === 0 ? `${bytes} B` : `${(bytes / 1024 ** power).toFixed(1)} ${"KMGTP"[power - 1]}iB`;
}

/** Returns a share. Only nothing is 0 %, and only the whole is 100 %. */
export function percent(part: number, whole: number): string {
  if (part === 0) return "0 %";
  if (part >= whole) return "100 %";
  const share = (100 * part) / whole;
  return share < 0.1 ? "<0.1 %" : `${Math.min(share, 99.9).toFixed(1)} %`;
}

/** Returns the local time of day. */
export function clock(date: Date): string {
  return date.toLocaleTimeString("en-GB");
}

/** Returns the local date and time of a time in RFC 3339. */
export function moment(time: string): string {
  const date = new Date(time);
  return `${date.toLocaleDateString("en-GB", { dateStyle: "medium" })} ${clock(date)}`;
}

/** Returns the text in bytes, or undefined if they are not UTF-8. */
export function decode(bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

export function encode(text: string): Bytes {
  return new TextEncoder().encode(text);
}

/** Is like encodeURIComponent, for any bytes. */
export function percentEncode(bytes: Bytes): string {
  return toByteString(bytes).replace(/[^\w.~-]/g, (c) => `%${hex(c).toUpperCase()}`);
}

function hex(character: string): string {
  return (character.codePointAt(0) ?? 0).toString(16).padStart(2, "0");
}

export function fromBase64(text: string): Bytes {
  return fromByteString(atob(text));
}

export function toBase64(bytes: Bytes): string {
  return btoa(toByteString(bytes));
}

/** Returns a string that has a character for each byte. */
export function toByteString(bytes: Bytes): string {
  return Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");
}

export function fromByteString(text: string): Bytes {
  return new Uint8Array(text.length).map((_, i) => text.charCodeAt(i));
}

export function equal(a: Bytes, b: Bytes): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}

/** Returns several values as one, with a line break between them. That is CR LF if all their own line breaks are, and otherwise LF. */
export function joinLines(values: Bytes[]): Bytes {
  const texts = values.map(toByteString);
  const usesCRLF = texts.some((text) => text.includes("\r\n")) && !texts.some((text) => /(?<!\r)\n/.test(text));
  return fromByteString(texts.join(usesCRLF ? "\r\n" : "\n"));
}

/** Returns a name that the API has sent in one of two fields, such as key and key_base64. */
export function bytesOf(text: string | undefined, base64: string | undefined): Bytes {
  return base64 ? fromBase64(base64) : encode(text ?? "");
}

/** Longer values are cut, because a browser needs seconds to lay out megabytes. */
export const maxShownBytes = 16 * 1024;

/** Returns bytes as text. Invisible characters become escapes, as do all bytes above ASCII if they are not UTF-8. */
export function visible(bytes: Uint8Array, limit = maxShownBytes): string {
  const head = bytes.subarray(0, limit);
  const text =
    decode(bytes) === undefined
      ? String.fromCharCode(...head).replace(/[^ -~\n\t]/g, (c) => `\\x${hex(c)}`)
      : new TextDecoder("utf-8", { ignoreBOM: true }).decode(head, { stream: true }); // without a character that is cut
  const shown = text.replace(/(?![\n\t])[\p{Cc}\p{Cf}]/gu, (c) => (c < "\x80" ? `\\x${hex(c)}` : `\\u{${hex(c)}}`));
  return bytes.length > limit ? `${shown}… (${size(bytes.length)} in total)` : shown;
}

/** Returns a key as one line of text. */
export function nameOf(key: Bytes): string {
  return visible(key).replace(/[\n\t]/g, (c) => `\\x${hex(c)}`);
}

/** Returns the name of a key or a row. */
export function titleOf({ key, row }: { key: Bytes; row?: Bytes | undefined }): string {
  return row ? `${nameOf(key)}, row ${nameOf(row)}` : nameOf(key);
}
