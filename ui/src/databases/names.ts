/** A database's identifier quote character. */
export type Quote = '"' | "`";

/** A table name from a configuration. Without a table, it means the whole schema. */
export interface TableName {
  readonly schema: string | undefined;
  readonly table: string | undefined;
}

/** Identifiers that never need quoting. */
const PLAIN = /^[^\s.,;("`{}*]+$/;

/** Formats a table name for a configuration. */
export function formatTableName({ schema, name }: { schema: string; name: string }, quote: Quote): string {
  const part = (text: string) =>
    PLAIN.test(text) ? text : `${quote}${text.replaceAll(quote, quote + quote)}${quote}`;
  return schema === "" ? part(name) : `${part(schema)}.${part(name)}`;
}

/** All tables of a schema. */
export const wildcardOf = (schema: string, quote: Quote) =>
  `${formatTableName({ schema: "", name: schema }, quote)}.*`;

/** Parses `table`, `schema.table` or `schema.*`. Returns `undefined` if it is invalid. */
export function parseTableName(text: string, quote: Quote): TableName | undefined {
  const part = quote === '"' ? /"((?:[^"]|"")+)"|([^."]+)/y : /`((?:[^`]|``)+)`|([^.`]+)/y;
  const parts: { readonly name: string; readonly isAll: boolean }[] = [];
  for (let offset = 0; offset <= text.length; offset = part.lastIndex + 1) {
    part.lastIndex = offset;
    const match = part.exec(text);
    if (!match) return undefined;
    const [, quoted, plain = ""] = match;
    parts.push(
      quoted === undefined
        ? { name: plain, isAll: plain === "*" }
        : { name: quoted.replaceAll(quote + quote, quote), isAll: false },
    );
    if (part.lastIndex < text.length && text[part.lastIndex] !== ".") return undefined;
  }
  const [first, second, ...more] = parts;
  if (!first || first.isAll || more.length > 0) return undefined;
  if (!second) return { schema: undefined, table: first.name };
  return { schema: first.name, table: second.isAll ? undefined : second.name };
}

/** The table name to use in a sample request. */
export const datasetNameOf = ({ schema, table = "" }: TableName, defaultSchema: string | undefined) =>
  [schema ?? defaultSchema, table].filter((part) => part !== undefined).join(".");

/** The database, schema and table that a message comes from. */
export interface Origin {
  readonly database: string;
  readonly schema: string;
  readonly table: string;
}

/** Resolves the placeholders in a target table name. */
export function resolveTableName({ schema, table }: TableName, from: Origin): TableName {
  const fill = (part: string | undefined) =>
    part
      ?.replaceAll("{database}", from.database)
      .replaceAll("{schema}", from.schema)
      .replaceAll("{table}", from.table);
  return { schema: fill(schema) || undefined, table: fill(table) };
}
