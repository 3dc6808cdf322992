// Draws the forms with which the user changes a key.

import { type Child, el, fill } from "../shared/dom.ts";
import { type Content, type Entry, entryOf, missing, type Place, wordsFor } from "./content.ts";
import { type Draft, draftOf, draftOfAll } from "./draft.ts";
import { overwrite, putEntry, putValue, remove, removeEntry, setExpiry, type Verdict } from "./edits.ts";
import { Field, type Fields } from "./fields.ts";
import { type Bytes, encode, equal, moment, nameOf, titleOf } from "./format.ts";
import { shownNumber } from "./route.ts";
import type { EntryState, Workspace } from "./workspace.ts";

/** Runs an edit of a key, and shows its outcome. If it succeeds, the text in the sent fields is no longer needed. */
export type Run = (place: Place, edit: () => Promise<Verdict>, sent?: Field[]) => void;

/** What the forms need from the view. */
export interface Editing {
  run: Run;
  workspace: Workspace;
}

/** A place in which the user may create a key. */
export interface Vacancy extends Place {
  /** False if the user may not read it, so that it may have a key already. */
  isKnownEmpty: boolean;
}

const noText: Draft = { text: "", hint: "", parse: encode };

/** Draws the form for a value, a counter or siblings. */
export function drawValueEditor(shown: Content, editing: Editing): Child {
  const { run, workspace } = editing;
  const { place, siblings } = shown;
  const draft = draftOfAll(siblings.map(({ data }) => data));
  if (!draft) return [drawTooLarge(), drawExpiryEditor(shown, editing)];
  // A merge has a field of its own, because a text that was typed for one value would drop the other siblings.
  const merges = siblings.length > 1;
  const [id, label] = merges ? ["merge", "One value that replaces all siblings"] : ["value", "Value"];
  const value = valueField(workspace.fields, `${place.database} ${id}`, `the value of ${describe(place)}`, label, draft);
  const ttl = ttlField(workspace.fields, place);
  const submit = () => run(place, () => putValue(shown, value.bytes, ttl.text.trim()), [value, ttl]);
  const buttons = [submitButton(merges ? "Merge" : "Put"), discardButton(), drawDelete(shown, run)];
  return form([value, ttl], submit, value.element, el("div", { class: "row" }, ttl.element, buttons), drawExpiryHint(shown));
}

/** Draws the form that changes only the expiry, or deletes the key. */
export function drawExpiryEditor(shown: Content, { run, workspace }: Editing): Child {
  const ttl = ttlField(workspace.fields, shown.place);
  const submit = () => run(shown.place, () => setExpiry(shown, ttl.text.trim()), [ttl]);
  const button = el("button", { class: "set-ttl", type: "submit" }, "Set TTL");
  const row = el("div", { class: "row" }, ttl.element, button, discardButton(), drawDelete(shown, run, "Delete the key"));
  return form([ttl], submit, row);
}

/** The forms for the entries of a key: one for each entry that the user edits, and one that adds an entry. */
export class EntryEditor {
  readonly element = el("div", { class: "stack entry-editor" });
  private readonly words: ReturnType<typeof wordsFor>;
  private readonly run: Run;
  private readonly fields: Fields;
  private readonly state: EntryState;

  constructor(
    private readonly shown: Content,
    { run, workspace }: Editing,
  ) {
    this.words = wordsFor(shown);
    this.run = run;
    this.fields = workspace.fields;
    this.state = workspace.entriesIn(shown.place.database);
    this.closeUnchanged();
    this.draw();
  }

  /** Draws the buttons beside an entry. */
  drawButtons(entry: Entry): Child {
    const { shown, words } = this;
    const removeIt = () =>
      confirm(`Remove the ${words.entry} ${nameOf(entry.name)} from ${describe(shown.place)}?`) &&
      this.run(shown.place, () => removeEntry(shown, entry));
    return [
      words.value !== "" && el("button", { type: "button", class: "edit", onclick: () => this.open(entry) }, "Edit"),
      el("button", { type: "button", class: "remove danger", onclick: removeIt }, "Remove"),
    ];
  }

  private open({ name }: Entry): void {
    this.closeUnchanged();
    this.state.editing = [name, ...this.state.editing.filter((other) => !equal(other, name))];
    this.draw();
    this.element.querySelector<HTMLElement>("textarea, button")?.focus();
  }

  private closeUnchanged(): void {
    this.state.editing = this.state.editing.filter((name) => this.fields.hasTyped(this.idOf(name)));
  }

  /** Returns the ID of the field for an entry. It has the type, because a field's value makes no sense as a score. */
  private idOf(name: Bytes | "new name" | "new value"): string {
    return `${this.shown.place.database} ${this.shown.type} ${name}`;
  }

  private draw(): void {
    const edited = this.state.editing.flatMap((name) => entryOf(this.shown, name) ?? []);
    fill(
      this.element,
      edited.map((entry) => this.drawEdit(entry)),
      this.drawAdd(),
    );
  }

  private drawAdd(): HTMLElement {
    const { shown, words, fields } = this;
    const title = `a new ${words.entry} of ${describe(shown.place)}`;
    const name = fields.get(this.idOf("new name"), noText, () => {
      const input = el("input", {
        name: "entry",
        required: true,
        autocomplete: "off",
        autocapitalize: "off",
        spellcheck: "false",
      });
      return new Field(title, `New ${words.entry}`, input, noText);
    });
    const value = words.value
      ? valueField(fields, this.idOf("new value"), `the ${words.value} of ${title}`, `Its ${words.value}`, noText)
      : undefined;
    const sent = value ? [name, value] : [name];
    const submit = () =>
      this.run(shown.place, () => putEntry(shown, undefined, { name: name.bytes, value: value?.bytes ?? encode("") }), sent);
    return form(sent, submit, name.element, value?.element, el("div", { class: "row" }, submitButton("Add"), discardButton()));
  }

  private drawEdit(entry: Entry): HTMLElement {
    const { shown, words } = this;
    const name = nameOf(entry.name);
    const draft = draftOf(entry.value);
    const title = `the ${words.value} of ${name} in ${describe(shown.place)}`;
    const label = ["The ", words.value, " of ", el("code", {}, name)];
    const value = draft && valueField(this.fields, this.idOf(entry.name), title, label, draft);
    const close = () => {
      value?.discard();
      this.state.editing = this.state.editing.filter((other) => !equal(other, entry.name));
      this.draw();
    };
    const cancel = el("button", { type: "button", class: "cancel", onclick: close }, "Cancel");
    if (!value) return el("div", { class: "stack" }, drawTooLarge(), el("div", { class: "row" }, cancel));
    const submit = () => this.run(shown.place, () => putEntry(shown, entry, { name: entry.name, value: value.bytes }), [value]);
    return form([value], submit, value.element, el("div", { class: "row" }, submitButton("Put"), cancel));
  }
}

/** Draws the form for a new value in one of some places. isTyped says that it has text from before the latest read. */
export function drawCreator(vacancies: Vacancy[], { run, workspace }: Editing): { element: HTMLElement; isTyped: boolean } {
  const value = valueField(workspace.fields, "new value", "the value of a new key", "New value", noText);
  const ttl = ttlField(workspace.fields, undefined);
  const isTyped = value.isTyped || ttl.isTyped;
  const choice = workspace.newKind;
  const kept = isTyped ? choice.value : undefined;
  const kindOf = ({ database, row }: Place) =>
    database ? `guarded key in database ${shownNumber(database)}` : row ? "row" : "ordinary key (Redis database 100)";
  const drawOption = (vacancy: Vacancy) =>
    el("option", { value: vacancy.database, selected: String(vacancy.database) === kept }, kindOf(vacancy));
  fill(choice, vacancies.map(drawOption));
  if (kept && choice.value !== kept) {
    // Another client has created the chosen key. Without a new choice, the text would go to another database.
    choice.selectedIndex = -1;
  }
  choice.required = true;

  // Only a guarded key has a condition that protects an unseen value.
  const unseen = vacancies.find(({ database, isKnownEmpty }) => database === 0 && !isKnownEmpty);
  const confirmUnseen = (place: Place, verb: string) =>
    confirm(`You cannot read ${describe(place)}. ${verb} its content and its TTL, whatever they are?`);
  const submit = () => {
    const place = vacancies[choice.selectedIndex];
    if (!place) return;
    if (place !== unseen) run(place, () => putValue(missing(place), value.bytes, ttl.text.trim()), [value, ttl]);
    else if (confirmUnseen(place, "Replace")) run(place, () => overwrite(place, value.bytes, ttl.text.trim()), [value, ttl]);
  };
  const deleteUnseen = () => unseen && confirmUnseen(unseen, "Delete") && run(unseen, () => overwrite(unseen, undefined));
  const deleteButton = unseen && el("button", { type: "button", class: "delete danger", onclick: deleteUnseen }, "Delete");
  const offerDelete = () => deleteButton?.toggleAttribute("hidden", vacancies[choice.selectedIndex] !== unseen);
  choice.onchange = offerDelete;
  offerDelete();
  const row = el("div", { class: "row" }, ttl.element, submitButton("Put"), discardButton(), deleteButton);
  return { element: form([value, ttl], submit, choice, value.element, row), isTyped };
}

function drawDelete(shown: Content, run: Run, text = "Delete"): HTMLElement {
  const deleteKey = () => confirm(`Delete ${describe(shown.place)}?`) && run(shown.place, () => remove(shown));
  return el("button", { type: "button", class: "delete danger", onclick: deleteKey }, text);
}

/** Says which expiry a merge keeps, because siblings may have different ones. */
function drawExpiryHint({ siblings, expires }: Content): Child {
  if (siblings.every((sibling) => sibling.expires === expires)) return null;
  const kept = expires ? `expires ${moment(expires)}` : "never expires";
  return el("small", { class: "muted" }, `Without a new TTL, the merged value ${kept}, like the newest sibling.`);
}

function drawTooLarge(): HTMLElement {
  return el(
    "p",
    { class: "note warn" },
    "This is too large to edit here. Download it, and store the changed bytes with a client.",
  );
}

function describe(place: Place): string {
  return place.database
    ? `the guarded key ${titleOf(place)} in database ${shownNumber(place.database)}`
    : `the key ${titleOf(place)}`;
}

function valueField(fields: Fields, id: string, title: string, label: Child, draft: Draft): Field {
  const create = () =>
    new Field(title, label, el("textarea", { name: "value", autocapitalize: "off", spellcheck: "false" }), draft);
  return fields.get(id, draft, create);
}

/** Returns the field for the TTL of an existing key, or without a place for that of a new one. */
function ttlField(fields: Fields, place: Place | undefined): Field {
  return fields.get(`${place?.database ?? "new"} ttl`, noText, () => {
    const placeholder = place ? "unchanged, 30m or never" : "never, or 30m";
    const input = el("input", { name: "ttl", placeholder, size: 21, autocomplete: "off", autocapitalize: "off" });
    return new Field(`the TTL of ${place ? describe(place) : "a new key"}`, "TTL", input, noText);
  });
}

function submitButton(text: string): HTMLElement {
  return el("button", { class: "put primary", type: "submit" }, text);
}

function discardButton(): HTMLElement {
  return el("button", { class: "discard", type: "reset" }, "Discard");
}

/** Draws a form with some fields. It shows its discardButton while they have typed text. */
function form(fields: Field[], submit: () => void, ...children: Child[]): HTMLElement {
  const offerDiscard = () => element.querySelector(".discard")?.toggleAttribute("hidden", !fields.some((field) => field.isTyped));
  const onsubmit = (event: Event) => {
    event.preventDefault();
    submit();
  };
  const onreset = (event: Event) => {
    event.preventDefault(); // the browser would empty the fields
    for (const field of fields) field.discard();
    fields[0]?.control.focus(); // the button that had the focus is about to go
    offerDiscard();
  };
  const element = el("form", { class: "stack", onsubmit, onreset, oninput: offerDiscard }, children);
  offerDiscard();
  return element;
}
