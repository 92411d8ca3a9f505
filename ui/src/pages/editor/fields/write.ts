import { flushSync } from "react-dom";

type Input = HTMLInputElement | HTMLTextAreaElement | HTMLSelectElement;

/** Simulates typing into an input, so that its form applies its own rules. Also sets selects. */
export function simulateInput(input: Input, text: string): void {
  if (input instanceof HTMLSelectElement) {
    Object.getOwnPropertyDescriptor(HTMLSelectElement.prototype, "value")?.set?.call(input, text);
    dispatch(input, "change");
    return;
  }
  const replacesAll = input instanceof HTMLInputElement;
  const [from, to] = replacesAll ? [0, input.value.length] : [input.selectionStart, input.selectionEnd];
  input.setRangeText(text, from, to, "end");
  dispatch(input, "input");
}

/** Flush the render, so that the next write builds on this one. */
const dispatch = (input: Input, event: "change" | "input") =>
  flushSync(() => input.dispatchEvent(new Event(event, { bubbles: true })));
