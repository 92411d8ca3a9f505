import { parseExact, scalar } from "../../../format/exact";
import { vrlPathOf } from "../../../forms/suggest";
import { simulateInput } from "./write";

/** Selects the inputs that accept a message field. */
const FIELD_INPUTS = "[data-takes=field], [data-takes=name], [data-takes=literal], [data-takes=vrl]";

type Field = HTMLInputElement | HTMLTextAreaElement;

/** Formats a message field for the type of input. */
function formatField(takes: string | undefined, path: string): string {
  if (takes === "literal") return `source.${path}`;
  return takes === "vrl" ? vrlPathOf(path) : path;
}

/** The input to insert into: the focused one, the first empty one, or the last one used. */
function targetInput(form: HTMLElement, last: Element | undefined): Field | undefined {
  const all = [...form.querySelectorAll<Field>(FIELD_INPUTS)].filter((item) => !item.disabled);
  const focused = all.find((item) => item === document.activeElement);
  const empty = all.find((item) => item.value === "" && item.dataset["takes"] !== "vrl");
  return focused ?? empty ?? all.find((item) => item === last) ?? all[0];
}

/**
 * Inserts a sample field into a form. An incomplete condition is completed with the sample's value. After a
 * name is filled in, focus moves to its value.
 */
export function insertField(
  form: HTMLElement,
  last: Element | undefined,
  path: string,
  fields: ReadonlyMap<string, string>,
): void {
  const input = targetInput(form, last);
  if (!input) return;
  const before = input.value;
  const { takes } = input.dataset;
  simulateInput(input, formatField(takes, path));
  const conditionPointer = /^(.*\/conditions\/\d+)\/field$/.exec(input.id)?.[1];
  if (conditionPointer !== undefined)
    completeCondition(conditionPointer, fields.get(before), fields.get(path));
  const inputs = [...form.querySelectorAll<Field>("input, textarea")];
  const next = takes === "name" || conditionPointer !== undefined ? inputs[inputs.indexOf(input) + 1] : input;
  next?.focus();
  if (conditionPointer !== undefined) next?.select();
}

const unquote = (json: string | undefined) => (json === undefined ? "" : scalar(parseExact(json)));

/** Completes a condition without overwriting user input. */
function completeCondition(
  condition: string,
  previousValue: string | undefined,
  sampleValue: string | undefined,
): void {
  const operator = document.getElementById(`${condition}/operator`);
  const value = document.getElementById(`${condition}/value`);
  if (operator instanceof HTMLSelectElement && operator.value === "") simulateInput(operator, "=");
  if (!(value instanceof HTMLInputElement)) return;
  if (value.value === "" || value.value === unquote(previousValue))
    simulateInput(value, unquote(sampleValue));
}
