import type { Dataset } from "../api/discovery";
import { wildcardOf, parseTableName, formatTableName, type Quote } from "./names";

/** Rules for parsing table names. */
export interface NamingRules {
  readonly quote: Quote;
  /** The default schema, if known. */
  readonly defaultSchema: string | undefined;
}

/** Whether a table is selected by name or through its schema. */
export type SelectedBy = "name" | "schema";

type Table = Pick<Dataset, "schema" | "name">;

const keyOf = (schema: string | undefined, table: string) => JSON.stringify([schema ?? null, table]);

/** A parsed table list. Built once, then queried for each of thousands of tables. */
export class TableSelection {
  private readonly names = new Set<string>();
  private readonly schemas = new Set<string>();

  constructor(
    readonly entries: readonly string[],
    private readonly namingRules: NamingRules,
  ) {
    for (const entry of entries) {
      const name = parseTableName(entry, namingRules.quote);
      if (name?.table !== undefined)
        this.names.add(keyOf(name.schema ?? namingRules.defaultSchema, name.table));
      else if (name?.schema !== undefined) this.schemas.add(name.schema);
    }
  }

  /** Whether and how a table is selected. */
  selectedBy({ schema, name }: Table): SelectedBy | undefined {
    if (this.names.has(keyOf(schema, name)) || this.names.has(keyOf(undefined, name))) return "name";
    return this.schemas.has(schema) ? "schema" : undefined;
  }

  /** Whether a whole schema is selected. */
  hasSchema(schema: string): boolean {
    return this.schemas.has(schema);
  }

  /** Returns the list with a table added, or removed under all its names. Other entries are preserved. */
  toggled(table: Table): string[] {
    if (this.selectedBy(table) !== "name")
      return [...this.entries, formatTableName(table, this.namingRules.quote)];
    return this.entries.filter(
      (entry) => new TableSelection([entry], this.namingRules).selectedBy(table) !== "name",
    );
  }

  /** Returns the list with a whole schema added in place of its individual tables, or removed. */
  toggledSchema(schema: string): string[] {
    const isInSchema = (entry: string) => {
      const name = parseTableName(entry, this.namingRules.quote);
      return name !== undefined && (name.schema ?? this.namingRules.defaultSchema) === schema;
    };
    const others = this.entries.filter((entry) => !isInSchema(entry));
    if (!this.hasSchema(schema)) return [...others, wildcardOf(schema, this.namingRules.quote)];
    return this.entries.filter((entry) => entry !== "" && !(isInSchema(entry) && entry.endsWith(".*")));
  }
}

/** Looks up existing tables by their configured names. */
export class Catalog<T extends Table> {
  private readonly tables = new Map<string, T>();
  private readonly schemas = new Set<string>();

  constructor(
    tables: readonly T[],
    private readonly namingRules: NamingRules,
  ) {
    for (const table of tables) {
      this.schemas.add(table.schema);
      this.tables.set(keyOf(table.schema, table.name), table);
      // Without a default schema, an unqualified name resolves to the first match.
      const unqualified = keyOf(undefined, table.name);
      if (!this.tables.has(unqualified)) this.tables.set(unqualified, table);
    }
  }

  /** The table that an entry refers to. */
  find(entry: string): T | undefined {
    const name = parseTableName(entry, this.namingRules.quote);
    return name?.table === undefined
      ? undefined
      : this.tables.get(keyOf(name.schema ?? this.namingRules.defaultSchema, name.table));
  }

  /** Whether an entry refers to something that exists. */
  has(entry: string): boolean {
    const name = parseTableName(entry, this.namingRules.quote);
    const isSchema = name?.schema !== undefined && name.table === undefined;
    return isSchema ? this.schemas.has(name.schema) : this.find(entry) !== undefined;
  }
}
