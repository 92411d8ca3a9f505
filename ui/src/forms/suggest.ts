import described from "../editor/described.json";

/** An autocomplete suggestion. */
export interface Suggestion {
  /** The replacement text. */
  readonly put: string;
  /** The display text. */
  readonly shown: string;
}

export interface Suggestions {
  /** The offset where the replaced text starts. */
  readonly from: number;
  readonly all: readonly Suggestion[];
}

/** Maximum number of suggestions. */
const MOST = 8;

/** Message attributes outside the payload. */
const BESIDE = [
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
export function pathOf(field: string): string {
  const steps = field.split(".").map((name) => {
    if (/^\d+$/.test(name)) return `[${name}]`;
    return /^[A-Za-z_@][\w@]*$/.test(name) ? `.${name}` : `.${JSON.stringify(name)}`;
  });
  const path = steps.join("");
  return path.startsWith("[") ? `.${path}` : path;
}

const FUNCTIONS: readonly Suggestion[] = described.functions.map((signature) => ({
  put: signature.slice(0, signature.indexOf("(") + 1),
  shown: signature,
}));

/** Suggestions at the cursor: fields after `.`, attributes after `%`, otherwise functions. */
export function suggest(program: string, cursor: number, fields: readonly string[]): Suggestions {
  const before = program.slice(0, cursor);
  // No suggestions inside comments or strings.
  const line = before.slice(before.lastIndexOf("\n") + 1);
  const isText = (line.match(/"/g)?.length ?? 0) % 2 === 1 || line.trimStart().startsWith("#");
  const typed = isText ? "" : (/(?:%\w*|(?<![\w)\]])\.[\w.[\]@"]*|\b[a-z_]\w*)$/.exec(before)?.[0] ?? "");
  const among = (all: readonly Suggestion[]) =>
    all.filter(({ put }) => put.startsWith(typed) && put !== typed).slice(0, MOST);
  const same = (put: string): Suggestion => ({ put, shown: put });
  const from = cursor - typed.length;
  if (typed === "") return { from, all: [] };
  if (typed.startsWith("%")) return { from, all: among(BESIDE.map(same)) };
  if (typed.startsWith(".")) return { from, all: among(fields.map(pathOf).map(same)) };
  return { from, all: among(FUNCTIONS) };
}
