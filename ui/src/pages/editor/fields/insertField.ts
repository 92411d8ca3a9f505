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
  const place = placeIn(form, last);
  if (!place) return;
  const before = place.value;
  const { takes } = place.dataset;
  write(place, spelled(takes, path));
  const at = /^(.*\/conditions\/\d+)\/field$/.exec(place.id)?.[1];
  if (at !== undefined) compare(at, fields.get(before), fields.get(path));
  const inputs = [...form.querySelectorAll<Field>("input, textarea")];
  const next = takes === "name" || at !== undefined ? inputs[inputs.indexOf(place) + 1] : place;
  next?.focus();
  if (at !== undefined) next?.select();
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
