// Turns bytes into text for a text area, and back. A text area changes each CR into LF, and cannot hold bytes that are not UTF-8.

import { type Bytes, decode, encode, fromByteString, joinLines, toByteString } from "./format.ts";

/** A browser needs seconds for each key press in a longer text. */
const maxDraftLength = 256 * 1024;

export interface Draft {
  text: string;
  /** Tells the user how the text stands for bytes; empty for plain text. */
  hint: string;
  /** Returns the bytes for an edited text. For the unchanged text, they are the original ones. */
  parse: (text: string) => Bytes;
}

/** Returns a text to edit, or undefined if it would be too long. */
export function draftOf(data: Bytes): Draft | undefined {
  const draft = data.length > maxDraftLength ? undefined : anyDraftOf(data);
  return draft && draft.text.length <= maxDraftLength ? draft : undefined;
}

/** Is draftOf for several values, each on lines of its own. */
export function draftOfAll(values: Bytes[]): Draft | undefined {
  const length = values.reduce((sum, value) => sum + value.length, 0);
  return length > maxDraftLength ? undefined : draftOf(joinLines(values));
}

function anyDraftOf(data: Bytes): Draft {
  const controls = /(?![\n\t])\p{Cc}/u;
  const text = decode(data);
  if (text !== undefined && !controls.test(text)) return { text, hint: "", parse: encode };

  const lines = text?.split("\r\n");
  if (lines?.every((line) => !controls.test(line) && !line.includes("\n"))) {
    const parse = (edited: string) => encode(edited.replaceAll("\n", "\r\n"));
    return { text: lines.join("\n"), hint: "Each line break is stored as CR LF.", parse };
  }

  const escaped =
    text === undefined
      ? toByteString(data).replace(/\\|[^ -~\n\t]/g, escapeBytes)
      : text.replace(/\\|(?![\n\t])\p{Cc}/gu, (character) => escapeBytes(toByteString(encode(character))));
  return { text: escaped, hint: "\\xff stands for a byte, and \\\\ for a backslash.", parse: parseEscaped };
}

function escapeBytes(bytes: string): string {
  if (bytes === "\\") return "\\\\";
  return [...bytes].map((byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`).join("");
}

function parseEscaped(text: string): Bytes {
  const bytes = toByteString(encode(text)).replace(/\\(\\|x[0-9a-f]{2})?/gi, (_, escaped?: string) => {
    if (!escaped)
      throw new Error("The text has a backslash that begins neither \\\\ nor a byte such as \\x0d. Nothing was written.");
    return escaped === "\\" ? "\\" : String.fromCharCode(Number.parseInt(escaped.slice(1), 16));
  });
  return fromByteString(bytes);
}
