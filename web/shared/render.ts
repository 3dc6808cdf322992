// Helps to draw a page again and again.

import { type Child, fill } from "./dom.ts";

const drawn = new WeakMap<Element, string>();

/**
 * Fills an element with what draw returns, unless the data is the same as the last time. It reports whether it has done
 * so. A control with an ID keeps the focus.
 */
export function update(element: Element, data: unknown, draw: () => Child): boolean {
  const json = JSON.stringify([data]);
  if (drawn.get(element) === json) return false;
  drawn.set(element, json);
  const focused = element.querySelector(":focus")?.id;
  fill(element, draw());
  if (focused) document.getElementById(focused)?.focus({ preventScroll: true });
  return true;
}

export function setText(element: Element, text: string): void {
  if (element.textContent !== text) element.textContent = text;
}

/** Selects a value, and adds it to the options if a script has chosen one that they lack. */
export function choose(select: HTMLSelectElement, value: string): void {
  if (select.value === value) return;
  if (![...select.options].some((option) => option.value === value)) select.add(new Option(value, value));
  select.value = value;
}
