// Draws values, which may be large or binary.

import { type Child, el } from "../shared/dom.ts";
import { type Bytes, decode, maxShownBytes, moment } from "./format.ts";

export function expiryOf(expires: string | undefined): string {
  return expires ? `expires ${moment(expires)}` : "never expires";
}

/** Returns a button that saves bytes as a file, unless they are shown whole and as text. */
export function drawDownload(data: Bytes, shownBytes = maxShownBytes): Child {
  const save = () => {
    const href = URL.createObjectURL(new Blob([data], { type: "application/octet-stream" }));
    el("a", { href, download: "value.bin" }).click();
    URL.revokeObjectURL(href);
  };
  const isShown = data.length <= shownBytes && decode(data) !== undefined;
  return !isShown && el("button", { type: "button", class: "download", onclick: save }, "Download");
}
