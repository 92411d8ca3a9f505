import { expect, test } from "vitest";
import { Catalog, TableSelection, type NamingRules } from "./tableSelection";
import { originOf } from "./discoveryConfig";
import { resolveTableName, parseTableName, formatTableName } from "./names";

const POSTGRES: NamingRules = { quote: '"', defaultSchema: "public" };
const MYSQL: NamingRules = { quote: "`", defaultSchema: undefined };
const table = (schema: string, name: string) => ({ schema, name });

test("parses names with any characters", () => {
  for (const [schema, name] of [
    ["public", "orders"],
    ["Shop", "odd.name"],
    ['a"b', "c`d"],
    ["s", "*"],
    ["s", "two words"],
  ] as const) {
    for (const quote of ['"', "`"] as const)
      expect(parseTableName(formatTableName(table(schema, name), quote), quote)).toEqual({
        schema,
        table: name,
      });
  }
  expect(parseTableName("shop.*", '"')).toEqual({ schema: "shop", table: undefined });
  for (const invalid of ["", "a.", ".a", "a.b.c", '"a', '"a"b', "*"])
    expect(parseTableName(invalid, '"')).toBeUndefined();
});

test("toggling preserves typed entries and finds a table under all its names", () => {
  const selected = new TableSelection(["orders", "gone.table", "crm.*", "not a.name.at all"], POSTGRES);
  expect(selected.selectedBy(table("public", "orders"))).toBe("name");
  expect(selected.selectedBy(table("crm", "people"))).toBe("schema");
  expect(selected.selectedBy(table("other", "orders"))).toBeUndefined();
  expect(selected.toggled(table("public", "items")).at(-1)).toBe("public.items");
  const without = ["gone.table", "crm.*", "not a.name.at all"];
  expect(selected.toggled(table("public", "orders"))).toEqual(without);
});

test("selecting a schema replaces its individual tables", () => {
  const selected = new TableSelection(["crm.people", "orders"], POSTGRES);
  const all = selected.toggledSchema("crm");
  expect(all).toEqual(["orders", "crm.*"]);
  expect(new TableSelection(all, POSTGRES).toggledSchema("crm")).toEqual(["orders"]);
});

test("reports entries missing from the server", () => {
  const tables = [table("public", "orders"), table("shop", "items")];
  const catalog = new Catalog(tables, POSTGRES);
  const entries = ["orders", "public.lines", "shop.*", "crm.*", "items"];
  expect(entries.filter((entry) => !catalog.has(entry))).toEqual(["public.lines", "crm.*", "items"]);
  const anywhere = new Catalog(tables, MYSQL);
  expect([anywhere.find("items"), anywhere.find("lines")]).toEqual([tables[1], undefined]);
});

test("searches and selects thousands of tables quickly", () => {
  const tables = Array.from({ length: 5_000 }, (_, index) => table(`s${index % 7}`, `table_${index}`));
  const names = tables.map((table) => formatTableName(table, '"'));
  const selected = new TableSelection(names, POSTGRES);
  expect(tables.every((table) => selected.selectedBy(table) === "name")).toBe(true);
  const catalog = new Catalog(tables, POSTGRES);
  expect(names.map((name) => catalog.find(name))).toEqual(tables);
});

test("resolves placeholders in a table name", () => {
  const to = (type: string, route: string) => {
    const source = { type, config: { dbname: "shop" } };
    return resolveTableName(
      parseTableName(route, '"') ?? fail(),
      originOf(source, parseTableName("orders", '"') ?? fail()),
    );
  };
  const fail = () => ({ schema: undefined, table: undefined });
  expect(to("postgres_cdc", "{schema}.{table}")).toEqual({ schema: "public", table: "orders" });
  expect(to("postgres_cdc", "{database}_{table}")).toEqual({ schema: undefined, table: "shop_orders" });
  // MySQL has no schemas, so its rows go to the target's default schema.
  expect(to("mysql_cdc", "{schema}.{table}")).toEqual({ schema: undefined, table: "orders" });
});
