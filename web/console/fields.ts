// Keeps what the user has typed. The view of a key is drawn again after each read, and reuses these fields.

import { type Child, el, fill } from "../shared/dom.ts";
import type { Draft } from "./draft.ts";
import type { Bytes } from "./format.ts";

type Control = HTMLInputElement | HTMLTextAreaElement;

/** A text field with its label. It follows the stored content until the user types. */
export class Field {
  readonly element: HTMLElement;
  private readonly hint = el("small");
  /** What the text began as. It says how the text stands for bytes, so it must not change while there is typed text. */
  private origin: Draft;

  /** title names the field when its form is gone. present is what the latest read has found. */
  constructor(
    readonly title: string,
    label: Child,
    readonly control: Control,
    private present: Draft,
  ) {
    const layout = control.name === "ttl" ? "row" : "stack";
    this.element = el("label", { class: layout }, el("span", {}, label), control, this.hint);
    this.origin = present;
    this.discard();
  }

  get text(): string {
    return this.control.value;
  }

  get bytes(): Bytes {
    return this.origin.parse(this.text);
  }

  get isTyped(): boolean {
    return this.text !== this.origin.text;
  }

  /** Takes the result of a new read. Typed text stays, unless it is what is stored now. */
  update(present: Draft): void {
    this.present = present;
    const isStored = this.text === present.text && this.origin.hint === present.hint;
    if (!this.isTyped || isStored) {
      this.discard();
      return;
    }
    const isOutdated = present.text !== this.origin.text;
    this.showHint(isOutdated ? "The stored content has changed since you began to type. Your text will replace it." : "");
  }

  /** Replaces the typed text by the stored content. */
  discard(): void {
    this.origin = this.present;
    const { text } = this.origin;
    this.control.value = text;
    if (this.control instanceof HTMLTextAreaElement) {
      this.control.rows = Math.min(12, Math.max(2, text.split("\n").length, Math.ceil(text.length / 70)));
    }
    this.showHint("");
  }

  private showHint(warning: string): void {
    fill(this.hint, this.origin.hint, warning !== "" && el("span", { class: "outdated note warn" }, warning));
    this.hint.hidden = this.origin.hint === "" && warning === "";
  }
}

/** The fields for all keys with one name. */
export class Fields {
  private readonly all = new Map<string, Field>();

  /** Returns the field with an ID. create is called if there is none yet. */
  get(id: string, present: Draft, create: () => Field): Field {
    const field = this.all.get(id) ?? create();
    this.all.set(id, field);
    field.update(present);
    return field;
  }

  /** The fields with typed text. */
  get typed(): Field[] {
    return [...this.all.values()].filter((field) => field.isTyped);
  }

  hasTyped(id: string): boolean {
    return this.all.get(id)?.isTyped ?? false;
  }

  /** Draws the typed text that no form on the page has, for example because its key is gone. */
  drawLeftovers(): HTMLElement[] {
    const draw = (field: Field) => {
      const discard = () => {
        field.discard();
        leftover.remove();
      };
      const button = el("button", { type: "button", class: "discard", onclick: discard }, "Discard");
      const title = el("p", { class: "muted" }, `You have typed this as ${field.title}. Copy it if you still need it.`);
      const leftover = el("div", { class: "leftover stack" }, title, field.element, el("div", { class: "row" }, button));
      return leftover;
    };
    return this.typed.filter((field) => !field.element.isConnected).map(draw);
  }
}
