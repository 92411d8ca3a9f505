import { parseExact, scalar } from "../../../format/exact";
import { pathOf } from "../../../forms/suggest";
import { write } from "./write";

/** Selects the inputs that accept a message field. */
const TAKING = "[data-takes=field], [data-takes=name], [data-takes=literal], [data-takes=vrl]";

type Field = HTMLInputElement | HTMLTextAreaElement;

/** Formats a message field for the type of input. */
function spelled(takes: string | undefined, path: string): string {
  if (takes === "literal") return `source.${path}`;
  return takes === "vrl" ? pathOf(path) : path;
}

/** The input to insert into: the focused one, the first empty one, or the last one used. */
function placeIn(form: HTMLElement, last: Element | undefined): Field | undefined {
  const all = [...form.querySelectorAll<Field>(TAKING)].filter((each) => !each.disabled);
  const now = all.find((each) => each === document.activeElement);
  const empty = all.find((each) => each.value === "" && each.dataset["takes"] !== "vrl");
  return now ?? empty ?? all.find((each) => each === last) ?? all[0];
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
  const input = placeIn(form, last);
  if (!input) return;
  const before = input.value;
  const { takes } = input.dataset;
  write(input, spelled(takes, path));
  const conditionPointer = /^(.*\/conditions\/\d+)\/field$/.exec(input.id)?.[1];
  if (conditionPointer !== undefined) compare(conditionPointer, fields.get(before), fields.get(path));
  const inputs = [...form.querySelectorAll<Field>("input, textarea")];
  const next = takes === "name" || conditionPointer !== undefined ? inputs[inputs.indexOf(input) + 1] : input;
  next?.focus();
  if (conditionPointer !== undefined) next?.select();
}

const plain = (json: string | undefined) => (json === undefined ? "" : scalar(parseExact(json)));

/** Completes a condition without overwriting user input. */
function compare(condition: string, was: string | undefined, is: string | undefined): void {
  const operator = document.getElementById(`${condition}/operator`);
  const value = document.getElementById(`${condition}/value`);
  if (operator instanceof HTMLSelectElement && operator.value === "") write(operator, "=");
  if (!(value instanceof HTMLInputElement)) return;
  if (value.value === "" || value.value === plain(was)) write(value, plain(is));
}
