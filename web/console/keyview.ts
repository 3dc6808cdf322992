// Shows the keys and the collection with a name, and lets the user change them.

import { type Attributes, byId, type Child, el, fill, plural } from "../shared/dom.ts";
import { drawVersion } from "../shared/key.ts";
import { messageOf } from "./api.ts";
import { deleteRows, describeRows, mayHaveRows } from "./collection.ts";
import { type Content, exists, isQueue, type Name, type Sibling, wordsFor } from "./content.ts";
import { dotOf, drawCopies, isSibling, versionsIn } from "./copies.ts";
import { drawCreator, drawExpiryEditor, drawValueEditor, type Editing, EntryEditor, type Run, type Vacancy } from "./editors.ts";
import { keepOnly, type Outcome, Outdated } from "./edits.ts";
import type { Field } from "./fields.ts";
import { moment, size, titleOf, visible } from "./format.ts";
import { drawGroups } from "./groups.ts";
import { type Found, lookUp } from "./lookup.ts";
import { addressOf, shownNumber } from "./route.ts";
import { drawDownload, expiryOf } from "./value.ts";
import { Workspace } from "./workspace.ts";

/** Writes, and returns a function that judges the write by what is found afterwards. */
type Change = () => Promise<(after: Found | undefined) => Outcome>;

export class KeyView {
  private readonly outcome = byId("outcome", HTMLElement);
  private readonly content = byId("content", HTMLElement);
  private readonly copies = byId("copies", HTMLElement);
  /** Counts the keys that were asked for, so that a late answer does not replace a newer one. */
  private asked = 0;
  /** For the name that is shown, and for the others that have typed text. The index is from idOf. */
  private readonly workspaces = new Map<string, Workspace>();

  /** onRead gets the result of each read. */
  constructor(private readonly onRead: (found: Found) => void) {}

  open(name: Name): void {
    // If the name is shown already, its search and its place in a table stay too.
    const workspace = this.workspaceOf(name);
    this.close();
    this.workspaces.set(idOf(name), workspace);
    void this.show(name, this.asked);
  }

  /** Removes the key from the page, and drops the answers that are under way. Typed text stays for the user's return. */
  close(): void {
    this.asked++;
    this.content.inert = false;
    for (const part of [this.outcome, this.content, this.copies]) fill(part);
    for (const [id, { fields }] of this.workspaces) {
      if (fields.typed.length === 0) this.workspaces.delete(id);
    }
  }

  /** Closes the view, and forgets all typed text. */
  reset(): void {
    this.close();
    this.workspaces.clear();
  }

  private workspaceOf(name: Name): Workspace {
    return this.workspaces.get(idOf(name)) ?? new Workspace();
  }

  /** Reads a name, and shows it unless the user has gone to another view. judge is given after a write. */
  private async show(name: Name, turn: number, judge?: (after: Found | undefined) => Outcome): Promise<void> {
    if (turn === this.asked) fill(this.outcome, muted("Reading…"));
    let found: Found | undefined;
    let problems: string[];
    try {
      found = await lookUp(name, !name.row || judge !== undefined); // the write of a row changes its collection in lists
      problems = found.problems;
      this.onRead(found);
    } catch (error) {
      problems = [messageOf(error)];
    }
    const outcome = judge?.(found); // it also discards the text that was stored, so it must run in any case
    if (turn !== this.asked) return;
    fill(
      this.outcome,
      outcome && note(outcome),
      problems.map((text) => note({ level: "bad", text })),
    );
    const workspace = this.workspaceOf(name);
    fill(this.content, found && this.drawFound(found, workspace));
    this.content.append(...workspace.fields.drawLeftovers());
    fill(this.copies, found && drawAllCopies(found));
  }

  /** Makes a change, and then shows the name again. */
  private async change(name: Name, change: Change): Promise<void> {
    const turn = this.asked;
    this.content.inert = true; // a second click would write a sibling
    fill(this.outcome, muted("Writing… Keep this page open."));
    try {
      await this.show(name, turn, await change());
      if (turn === this.asked) byId("key", HTMLElement).focus({ preventScroll: true }); // the button that had the focus is gone
    } catch (error) {
      const isCurrent = turn === this.asked;
      const again = el("button", { id: "again", type: "button", onclick: () => this.open(name) }, "Show the present content");
      const text = (isCurrent ? "" : `${titleOf(name)}: `) + messageOf(error);
      const offersAgain = isCurrent && error instanceof Outdated;
      fill(this.outcome, note({ level: "bad", text }), offersAgain && el("div", { class: "row" }, again));
    }
    if (turn !== this.asked) return;
    this.content.inert = false;
    this.outcome.scrollIntoView({ block: "nearest" });
  }

  private drawFound(found: Found, workspace: Workspace): Child {
    const run: Run = (place, edit, sent = []) =>
      void this.change(found.name, async () => {
        const texts = new Map<Field, string>(sent.map((field) => [field, field.text]));
        const verdict = await edit();
        return (after) => {
          const outcome = verdict(after?.contents.find((content) => content.place.database === place.database));
          // After a warning the text may not be stored, so the user may still need it.
          const stored = outcome.level === "good" ? sent.filter((field) => field.text === texts.get(field)) : [];
          for (const field of stored) field.discard();
          return outcome;
        };
      });
    const editing = { run, workspace };
    const parts = found.contents.filter(exists).map((content) => drawKey(found, content, editing));
    const collection = this.drawCollection(found);
    if (collection) parts.push(collection);
    const vacancies = vacanciesOf(found);
    const creator = vacancies.length > 0 ? drawCreator(vacancies, editing) : undefined;
    if (parts.length === 0) {
      const hint = found.rights.write_in.length === 0 && muted("You need the write right to create this key.");
      return part({ id: "create" }, heading(found.name, describeAbsence(found)), creator?.element ?? hint);
    }
    // The form is folded, because a value that is typed beside a key looks like a change of that key.
    const summary = el("summary", {}, "Create another key with this name");
    return [parts, creator && el("details", { id: "create", open: creator.isTyped }, summary, creator.element)];
  }

  private drawCollection({ name, rights, rows }: Found): HTMLElement | undefined {
    if (name.row || !rows || !mayHaveRows(rows)) return undefined;
    const deleteAll = () =>
      confirm(`Delete the collection ${titleOf(name)} with ${describeRows(rows)}?`) &&
      this.change(name, async () => {
        const verdict = await deleteRows(name.key, rows);
        return (after) => verdict(after?.rows);
      });
    const link = el(
      "a",
      { id: "show-rows", href: addressOf({ view: "list", prefix: name.key, scope: "rows" }) },
      "Show the rows",
    );
    const button = el("button", { id: "delete-rows", type: "button", class: "danger", onclick: deleteAll }, "Delete all rows");
    const controls = el("div", { class: "row" }, link, rights.write_in.includes(0) && button);
    return part({}, [heading(name, `is a collection with ${describeRows(rows)}`), controls], null);
  }
}

function idOf({ key, row }: Name): string {
  return addressOf({ view: "key", key, row });
}

function note({ level, text }: Outcome): HTMLElement {
  return el("p", { class: `note ${level}` }, text);
}

function muted(text: string): HTMLElement {
  return el("p", { class: "muted" }, text);
}

function heading(name: Name, text: string, database = 0): HTMLElement {
  const pill = database !== 0 && [" ", el("span", { class: "pill" }, `guarded, db ${shownNumber(database)}`)];
  return el("h2", {}, el("code", {}, titleOf(name)), ` ${text}`, pill);
}

/** Draws what is stored beside the forms that change it. */
function part(attributes: Attributes, stored: Child, forms: Child): HTMLElement {
  return el(
    "section",
    { class: "part", ...attributes },
    el("div", { class: "stack" }, stored),
    el("div", { class: "stack forms" }, forms),
  );
}

/** Says why there is nothing to show, without a claim about databases that were not read. */
function describeAbsence({ databases, rights, contents, problems }: Found): string {
  const readable = databases.filter((database) => rights.read_in.includes(database));
  if (readable.length === 0) return "is hidden: you need the read right";
  if (contents.length === 0) return "could not be read";
  if (problems.length > 0) return "was not found, but some reads have failed";
  return readable.length < databases.length ? "does not exist in the databases that you may read" : "does not exist";
}

/** Returns the places in which the user may write, and no key exists. */
function vacanciesOf({ name, databases, rights, contents }: Found): Vacancy[] {
  return databases.flatMap((database) => {
    const content = contents.find(({ place }) => place.database === database);
    const isKnownEmpty = content !== undefined && !exists(content);
    // After a failed read, a write could replace values that the user expects to see first.
    const isOffered = rights.write_in.includes(database) && (isKnownEmpty || !rights.read_in.includes(database));
    return isOffered ? [{ key: name.key, row: name.row, database, isKnownEmpty }] : [];
  });
}

function drawKey(found: Found, content: Content, editing: Editing): HTMLElement {
  const { place, siblings, entries } = content;
  const mayWrite = found.rights.write_in.includes(place.database);
  const draw = (summary: string, stored: Child, forms: Child) =>
    part(
      { "data-database": place.database },
      [heading(place, summary, place.database), stored],
      mayWrite ? forms : muted("You need the write right to change this key."),
    );
  if (siblings.length > 0) {
    const single = content.type === "counter" ? "is a counter" : "has one value";
    const stored = siblings.map((sibling) => drawSibling(found, content, sibling, mayWrite ? editing.run : undefined));
    return draw(siblings.length > 1 ? `has ${siblings.length} siblings` : single, stored, drawValueEditor(content, editing));
  }
  const words = wordsFor(content);
  const editor = isQueue(content) ? undefined : new EntryEditor(content, editing);
  const { table } = editing.workspace.entriesIn(place.database);
  return draw(
    `is a ${words.type} with ${plural(entries.length, words.entry, words.entries)}`,
    [
      muted(`It ${expiryOf(content.expires)}.`),
      table.draw(content, (entry) => mayWrite && editor?.drawButtons(entry)),
      content.type === "stream" && drawGroups(content.groups ?? []),
    ],
    [editor?.element, drawExpiryEditor(content, editing)],
  );
}

/** run is undefined if the user may not write. */
function drawSibling({ explanation }: Found, content: Content, sibling: Sibling, run: Run | undefined): HTMLElement {
  const versions = versionsIn(explanation);
  const version = versions.find((version) => isSibling(version, sibling));
  const dot = content.version ? `version ${content.version}` : version ? dotOf(version) : "";
  const origin = version ? ` by ${dot.split(":")[0]}` : "";
  const written = sibling.timestamp && `written${origin} on ${moment(sibling.timestamp)}`;
  const detail = [size(sibling.data.length), written, expiryOf(sibling.expires)].filter(Boolean).join(", ");
  const colour = Math.max(0, [...new Set(versions.map(dotOf))].sort().indexOf(dot)); // as on the cards of the nodes
  const keep = () => run?.(content.place, () => keepOnly(content, sibling));
  return el(
    "div",
    { class: "sibling" },
    drawVersion({ dot, value: visible(sibling.data), detail }, colour),
    drawDownload(sibling.data),
    run && content.siblings.length > 1 && el("button", { type: "button", class: "keep", onclick: keep }, "Keep only this"),
  );
}

/** Draws what each node stores for the ordinary key or the row. */
function drawAllCopies({ name, rights, contents, explanation, rows }: Found): Child {
  const ordinary = contents.find(({ place }) => place.database === 0);
  const hasOthers =
    contents.some((content) => content !== ordinary && exists(content)) || (!name.row && rows && mayHaveRows(rows));
  if (hasOthers && !(ordinary && exists(ordinary))) return null; // "stores nothing" would seem to be about what is shown above
  if (!rights.admin_in.includes(0)) return muted("You need the admin right to see what each node stores.");
  return (
    explanation && [
      hasOthers && muted("The copies below are those of the ordinary key."),
      drawCopies(explanation, ordinary?.siblings ?? []),
    ]
  );
}
