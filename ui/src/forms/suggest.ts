/** Defined by the build, from `described.json`. */
declare const VRL_FUNCTIONS: readonly string[];

/** An autocomplete suggestion. */
export interface Suggestion {
  /** The replacement text. */
  readonly insertText: string;
  /** The display text. */
  readonly label: string;
}

export interface Suggestions {
  /** The offset where the replaced text starts. */
  readonly from: number;
  readonly items: readonly Suggestion[];
}

/** Maximum number of suggestions. */
const MAX_SUGGESTIONS = 8;

/** Message attributes outside the payload. */
const ATTRIBUTES = [
  "%before",
  "%database",
  "%headers",
  "%id",
  "%key",
  "%metadata",
  "%operation",
  "%payload",
  "%schema",
  "%table",
  "%time",
];

/** Converts a field path to VRL: `items.0.sku` becomes `.items[0].sku`. */
export function vrlPathOf(field: string): string {
  const steps = field.split(".").map((name) => {
    if (/^\d+$/.test(name)) return `[${name}]`;
    return /^[A-Za-z_@][\w@]*$/.test(name) ? `.${name}` : `.${JSON.stringify(name)}`;
  });
  const path = steps.join("");
  return path.startsWith("[") ? `.${path}` : path;
}

const FUNCTIONS: readonly Suggestion[] = VRL_FUNCTIONS.map((signature) => ({
  insertText: signature.slice(0, signature.indexOf("(") + 1),
  label: signature,
}));

/** Suggestions at the cursor: fields after `.`, attributes after `%`, otherwise functions. */
export function suggest(program: string, cursor: number, fields: readonly string[]): Suggestions {
  const before = program.slice(0, cursor);
  // No suggestions inside comments or strings.
  const line = before.slice(before.lastIndexOf("\n") + 1);
  const isText = (line.match(/"/g)?.length ?? 0) % 2 === 1 || line.trimStart().startsWith("#");
  const prefix = isText ? "" : (/(?:%\w*|(?<![\w)\]])\.[\w.[\]@"]*|\b[a-z_]\w*)$/.exec(before)?.[0] ?? "");
  const matching = (all: readonly Suggestion[]) =>
    all
      .filter(({ insertText }) => insertText.startsWith(prefix) && insertText !== prefix)
      .slice(0, MAX_SUGGESTIONS);
  const toSuggestion = (insertText: string): Suggestion => ({ insertText, label: insertText });
  const from = cursor - prefix.length;
  if (prefix === "") return { from, items: [] };
  if (prefix.startsWith("%")) return { from, items: matching(ATTRIBUTES.map(toSuggestion)) };
  if (prefix.startsWith(".")) return { from, items: matching(fields.map(vrlPathOf).map(toSuggestion)) };
  return { from, items: matching(FUNCTIONS) };
}
