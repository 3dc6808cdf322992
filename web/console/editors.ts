// Draws the forms with which the user changes a key.

import { type Child, el, fill } from "../shared/dom.ts";
import { type Content, type Entry, missing, type Place, wordsFor } from "./content.ts";
import { draftOf } from "./draft.ts";
import { overwrite, putEntry, putValue, remove, removeEntry, setExpiry, type Verdict } from "./edits.ts";
import { type Bytes, encode, joinLines, moment, nameOf, titleOf } from "./format.ts";
import { shownNumber } from "./route.ts";

/** Runs an edit of a key, and shows its outcome. */
export type Run = (place: Place, edit: () => Promise<Verdict>) => void;

/** A place in which the user may create a key. */
export interface Vacancy extends Place {
  /** False if the user may not read it, so that it may have a key already. */
  isKnownEmpty: boolean;
}

const noBytes = new Uint8Array();

/** Draws the form for a value, a counter or siblings. */
export function drawValueEditor(shown: Content, run: Run): Child {
  const merges = shown.siblings.length > 1;
  const value = valueField(
    merges ? "One value that replaces all siblings" : "Value",
    joinLines(shown.siblings.map(({ data }) => data)),
  );
  if (!value) return [drawTooLarge(), drawExpiryEditor(shown, run)];
  const ttl = ttlField();
  const submit = () => run(shown.place, () => putValue(shown, value.bytes(), ttl.text()));
  const buttons = [submitButton(merges ? "Merge" : "Put"), drawDelete(shown, run)];
  return form(submit, value.element, el("div", { class: "row" }, ttl.element, buttons), drawExpiryHint(shown));
}

/** Draws the form that changes only the expiry, or deletes the key. */
export function drawExpiryEditor(shown: Content, run: Run): Child {
  const ttl = ttlField();
  const submit = () => run(shown.place, () => setExpiry(shown, ttl.text()));
  const button = el("button", { class: "set-ttl", type: "submit" }, "Set TTL");
  return form(submit, el("div", { class: "row" }, ttl.element, button, drawDelete(shown, run, "Delete the key")));
}

/** The form for the entries of a key. It adds an entry, until the user chooses one to edit. */
export class EntryEditor {
  readonly element = el("div", { class: "stack entry-editor" });
  private readonly words: ReturnType<typeof wordsFor>;

  constructor(
    private readonly shown: Content,
    private readonly run: Run,
  ) {
    this.words = wordsFor(shown);
    this.drawAdd();
  }

  /** Draws the buttons beside an entry. */
  drawButtons(entry: Entry): Child {
    const { shown, words } = this;
    const removeIt = () =>
      confirm(`Remove the ${words.entry} ${nameOf(entry.name)} from ${describe(shown.place)}?`) &&
      this.run(shown.place, () => removeEntry(shown, entry));
    return [
      words.value !== "" && el("button", { type: "button", class: "edit", onclick: () => this.drawEdit(entry) }, "Edit"),
      el("button", { type: "button", class: "remove danger", onclick: removeIt }, "Remove"),
    ];
  }

  private drawAdd(): void {
    const { shown, words } = this;
    const name = el("input", { name: "entry", required: true, autocomplete: "off", autocapitalize: "off", spellcheck: "false" });
    const value = words.value ? valueField(`Its ${words.value}`, noBytes) : undefined;
    const submit = () =>
      this.run(shown.place, () => putEntry(shown, undefined, { name: encode(name.value), value: value?.bytes() ?? noBytes }));
    const button = el("div", { class: "row" }, submitButton("Add"));
    fill(this.element, form(submit, el("label", { class: "stack" }, `New ${words.entry}`, name), value?.element, button));
  }

  private drawEdit(entry: Entry): void {
    const { shown, words } = this;
    const value = valueField(["The ", words.value, " of ", el("code", {}, nameOf(entry.name))], entry.value);
    const cancel = el("button", { type: "button", onclick: () => this.drawAdd() }, "Cancel");
    if (value) {
      const submit = () => this.run(shown.place, () => putEntry(shown, entry, { name: entry.name, value: value.bytes() }));
      fill(this.element, form(submit, value.element, el("div", { class: "row" }, submitButton("Put"), cancel)));
    } else {
      fill(this.element, drawTooLarge(), el("div", { class: "row" }, cancel));
    }
    this.element.querySelector<HTMLElement>("textarea, button")?.focus();
  }
}

/** Draws the form for a new value in one of some places. */
export function drawCreator(vacancies: Vacancy[], run: Run): Child {
  const kindOf = ({ database, row }: Place) =>
    database ? `guarded key in database ${shownNumber(database)}` : row ? "row" : "ordinary key (Redis database 100)";
  const options = vacancies.map((vacancy) => el("option", { value: vacancy.database }, kindOf(vacancy)));
  const choice = el("select", { name: "database", "aria-label": "Kind of key" }, options);
  const value = valueField("New value", noBytes);
  const ttl = ttlField("never, or 30m");
  // Only a guarded key has a condition that protects an unseen value.
  const unseen = vacancies.find(({ database, isKnownEmpty }) => database === 0 && !isKnownEmpty);
  const confirmUnseen = (place: Place, verb: string) =>
    confirm(`You cannot read ${describe(place)}. ${verb} its content and its TTL, whatever they are?`);
  const submit = () => {
    const place = vacancies[choice.selectedIndex];
    if (!place || !value) return;
    if (place !== unseen) run(place, () => putValue(missing(place), value.bytes(), ttl.text()));
    else if (confirmUnseen(place, "Replace")) run(place, () => overwrite(place, value.bytes(), ttl.text()));
  };
  const deleteUnseen = () => unseen && confirmUnseen(unseen, "Delete") && run(unseen, () => overwrite(unseen, undefined));
  const deleteButton = unseen && el("button", { type: "button", class: "delete danger", onclick: deleteUnseen }, "Delete");
  choice.addEventListener("change", () => deleteButton?.toggleAttribute("hidden", vacancies[choice.selectedIndex] !== unseen));
  return form(submit, choice, value?.element, el("div", { class: "row" }, ttl.element, submitButton("Put"), deleteButton));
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

/** Returns a text area for some bytes, or undefined if they are too many. */
function valueField(label: Child, data: Bytes): { element: HTMLElement; bytes: () => Bytes } | undefined {
  const draft = draftOf(data);
  if (!draft) return undefined;
  const rows = Math.min(12, Math.max(2, draft.text.split("\n").length, Math.ceil(draft.text.length / 70)));
  const area = el("textarea", { name: "value", rows, autocapitalize: "off", spellcheck: "false" });
  area.value = draft.text;
  const element = el("label", { class: "stack" }, el("span", {}, label), area, draft.hint !== "" && el("small", {}, draft.hint));
  return { element, bytes: () => draft.parse(area.value) };
}

function ttlField(placeholder = "unchanged, 30m or never"): { element: HTMLElement; text: () => string } {
  const input = el("input", { name: "ttl", placeholder, size: 21, autocomplete: "off", autocapitalize: "off" });
  return { element: el("label", { class: "row" }, "TTL", input), text: () => input.value.trim() };
}

function submitButton(text: string): HTMLElement {
  return el("button", { class: "put primary", type: "submit" }, text);
}

function form(submit: () => void, ...children: Child[]): HTMLElement {
  const onsubmit = (event: Event) => {
    event.preventDefault();
    submit();
  };
  return el("form", { class: "stack", onsubmit }, children);
}
