// Shows a key, and lets the user change it.

import { byId, type Child, el, fill, plural } from "../shared/dom.ts";
import { drawVersion } from "../shared/key.ts";
import { getJSON, messageOf } from "./api.ts";
import { countSome, describeRows, mayHaveRows, noRows, sweep } from "./collection.ts";
import { type Content, type Name, pathOf, put, read, remove, type Sibling } from "./content.ts";
import { dotOf, drawCopies, isSibling, versionsIn } from "./copies.ts";
import { decode, maxShownBytes, moment, nameOf, size, visible } from "./format.ts";
import { drawGuarded, type GuardedKey, readGuarded } from "./guarded.ts";
import { addressOf } from "./route.ts";
import type { ExplainedKey, Rights, RowCount } from "./schemas.ts";
import { drawDownload, drawEntries, expiryOf } from "./value.ts";

/** All that is known about a key. What the user may not see, or what has failed, is undefined. */
interface Found {
  key: Name;
  rights: Rights;
  content: Content | undefined;
  explanation: ExplainedKey | undefined;
  guarded: GuardedKey[] | undefined;
  /** Of the collection with the name of the key. */
  rows: RowCount | undefined;
}

/** Counts the keys that were asked for, so that a late answer does not replace a newer one. */
let asked = 0;

export function openKey(key: Name): void {
  closeKey();
  void show(key, []);
}

/** Removes the key from the page, and drops the answers that are under way. */
export function closeKey(): void {
  asked++;
  for (const id of ["outcome", "content", "copies"]) fill(byId(id, HTMLElement));
}

function titleOf({ key, row }: Name): string {
  return row ? `${nameOf(key)}, row ${nameOf(row)}` : nameOf(key);
}

function note(level: "good" | "bad", text: string): HTMLElement {
  return el("p", { class: `note ${level}` }, text);
}

/** Reads a key and shows it, below some notes. */
async function show(key: Name, notes: HTMLElement[]): Promise<void> {
  const turn = ++asked;
  fill(byId("outcome", HTMLElement), el("p", { class: "muted" }, "Reading…"));
  const attempt = <T>(step: () => Promise<T>) => step().catch((error) => void notes.push(note("bad", messageOf(error))));
  const rights = await attempt(async () => getJSON<Rights>(pathOf("rights", { key: key.key })));
  // The explanation comes first, because a read repairs the differences that it shows.
  const explanation = rights?.admin ? await attempt(() => getJSON<ExplainedKey>(pathOf("explain", key))) : undefined;
  const content = rights?.read ? await attempt(() => read(key)) : undefined;
  const guarded = key.row ? [] : rights?.read ? await attempt(() => readGuarded(key.key)) : undefined;
  const rows = key.row ? noRows : rights?.read ? await attempt(() => countSome(key.key)) : undefined;
  if (turn !== asked) return;
  const found = rights && { key, rights, content, explanation, guarded, rows };
  fill(byId("outcome", HTMLElement), notes);
  fill(
    byId("content", HTMLElement),
    found && [
      el("div", { class: "stack" }, drawContent(found), drawCollection(found), guarded?.map(drawGuarded)),
      drawEditor(found),
    ],
  );
  fill(
    byId("copies", HTMLElement),
    explanation &&
      rows &&
      mayHaveRows(rows) &&
      el("p", { class: "muted" }, "The copies below are those of the ordinary key. Open a row to see its copies."),
    explanation && drawCopies(explanation, siblingsOf(content)),
    rights?.admin === false && el("p", { class: "muted" }, "You need the admin right to see what each node stores."),
  );
}

function siblingsOf(content: Content | undefined): Sibling[] {
  return content?.type === "values" ? content.siblings : [];
}

function drawContent(found: Found): Child {
  const { key, content, rights } = found;
  const heading = (text: string) => el("h2", {}, el("code", {}, titleOf(key)), ` ${text}`);
  if (!content) return heading(rights.read ? "could not be read" : "is hidden: you need the read right");
  if (content.type === "values") {
    const count = content.siblings.length;
    const nothingElse = found.guarded?.length === 0 && found.rows && !mayHaveRows(found.rows);
    const none = nothingElse ? "does not exist" : "is not an ordinary key";
    const summary = [none, isCounter(found) ? "is a counter" : "has one value"][count] ?? `has ${count} siblings`;
    return [heading(summary), content.siblings.map((sibling) => drawSibling(found, sibling))];
  }
  return [
    heading(`is a ${content.type} with ${plural(content.entries.length, content.type === "set" ? "member" : "field")}`),
    el("p", { class: "muted" }, `It ${expiryOf(content.expires)}.`),
    drawEntries(content.entries),
  ];
}

function drawCollection({ key, rights, rows }: Found): Child {
  if (!rows || !mayHaveRows(rows)) return null;
  const deleteRows = () => {
    if (!confirm(`Delete the collection ${titleOf(key)} with ${describeRows(rows)}?`)) return;
    fill(byId("outcome", HTMLElement), el("p", { class: "muted" }, "Deleting the rows… Keep this page open."));
    void change(key, "The collection was deleted.", sweep("DELETE", key.key));
  };
  return [
    el("h2", {}, el("code", {}, titleOf(key)), ` is a collection with ${describeRows(rows)}`),
    el(
      "div",
      { class: "row" },
      el("a", { id: "show-rows", href: addressOf({ view: "list", prefix: key.key, scope: "rows" }) }, "Show the rows"),
      rights.write &&
        el("button", { id: "delete-rows", type: "button", class: "danger", onclick: deleteRows }, "Delete all rows"),
    ),
  ];
}

/** A counter is also a value, and only its copies tell the two apart. */
function isCounter({ explanation }: Found): boolean {
  return explanation?.nodes.some(({ held }) => held?.copy.content?.type === "counter") ?? false;
}

function drawSibling(found: Found, sibling: Sibling): HTMLElement {
  const { key, content, rights } = found;
  const versions = versionsIn(found.explanation);
  const version = versions.find((version) => isSibling(version, sibling));
  const dot = version ? dotOf(version) : "";
  const origin = version ? ` by ${dot.split(":")[0]}` : "";
  const detail = `${size(sibling.data.length)}, written${origin} on ${moment(sibling.timestamp)}, ${expiryOf(sibling.expires)}`;
  const colour = Math.max(0, [...new Set(versions.map(dotOf))].sort().indexOf(dot)); // as on the cards of the nodes
  const keep = () =>
    change(key, "The other siblings were replaced.", put(key, content, sibling.data, { expires: sibling.expires }));
  return el(
    "div",
    { class: "sibling" },
    drawVersion({ dot, value: visible(sibling.data), detail }, colour),
    drawDownload(sibling.data),
    rights.write &&
      siblingsOf(content).length > 1 &&
      el("button", { type: "button", class: "keep", onclick: keep }, "Keep only this"),
  );
}

function drawEditor({ key, content, rights, guarded, rows }: Found): Child {
  if (!rights.write) return el("p", { class: "muted" }, "You need the write right to change this key.");
  if (rights.read && !content) return null; // a write would replace values that the user has not seen
  const siblings = siblingsOf(content);
  const deleteKey = () => confirm(`Delete the key ${titleOf(key)}?`) && change(key, "The key was deleted.", remove(key, content));
  const missing = content?.type === "values" && siblings.length === 0;
  const deleteButton = el(
    "button",
    { id: "delete", type: "button", class: "danger", disabled: missing, onclick: deleteKey },
    "Delete",
  );
  if (content && content.type !== "values") return el("div", { class: "row" }, deleteButton);
  const merges = siblings.length > 1;
  const value = el("textarea", { id: "value", rows: 3, spellcheck: "false" });
  value.value = editable(siblings);
  const ttl = el("input", { id: "ttl", placeholder: "never, or 30m", size: 12 });
  const submit = (event: Event) => {
    event.preventDefault();
    const done = merges ? "The siblings were merged." : "The value was stored.";
    void change(key, done, put(key, content, value.value, { ttl: ttl.value.trim() }));
  };
  const others = [guarded?.length && "guarded keys", rows?.count && "rows"].filter(Boolean).join(" and ");
  const single = others ? `New value of the ordinary key; ${others} stay as they are` : "New value";
  const putButton = el("button", { id: "put", class: "primary", type: "submit" }, merges ? "Merge" : "Put");
  return el(
    "form",
    { class: "stack", onsubmit: submit },
    el("label", { for: "value" }, merges ? "One value that replaces all siblings" : single),
    value,
    el("div", { class: "row" }, el("label", { for: "ttl" }, "Expires after"), ttl, putButton, deleteButton),
  );
}

/** Returns the values as lines to edit. It is empty if a text area would change them, or if they are too long. */
function editable(siblings: Sibling[]): string {
  const texts = siblings.map(({ data }) => (data.length > maxShownBytes ? undefined : decode(data)));
  return texts.some((text) => text === undefined || text.includes("\r")) ? "" : texts.join("\n");
}

/** Waits for a write, and then shows the key again. If the write fails, the user's input stays. */
async function change(key: Name, done: string, write: Promise<unknown>): Promise<void> {
  const form = byId("content", HTMLElement);
  const turn = asked;
  form.inert = true; // a second click would write a sibling
  try {
    await write;
    if (turn !== asked) return; // the user has gone to another view
    await show(key, [note("good", done)]);
    byId("key", HTMLElement).focus({ preventScroll: true }); // the button that had the focus is gone
  } catch (error) {
    const subject = turn === asked ? "" : `${titleOf(key)}: `;
    fill(byId("outcome", HTMLElement), note("bad", subject + messageOf(error)));
  } finally {
    form.inert = false;
  }
}
