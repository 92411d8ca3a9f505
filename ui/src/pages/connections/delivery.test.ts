import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Connector } from "../../api/connections";
import type { Schema } from "../../forms/schema";
import { scalar } from "../../format/exact";
import { deliverySchema } from "./delivery";

const MANUAL = readFileSync("../docs/reference/workflows.md", "utf8");

/** Keys in the manual's notation (`batch.messages`), with their defaults. */
function defaults(schema: Schema | undefined, before = ""): [string, string][] {
  return Object.entries(schema?.properties ?? {}).flatMap(([name, value]) =>
    value.properties
      ? defaults(value, `${before}${name}.`)
      : [[`${before}${name}`, scalar(value.default)] as [string, string]],
  );
}

const tableRow = (key: string) =>
  MANUAL.split("\n")
    .find((line) => line.startsWith(`| \`${key}\` |`))
    ?.replaceAll(/(\d),(?=\d)/g, "$1");

test("the form's delivery defaults match the manual", () => {
  for (const [key, value] of defaults(deliverySchema("sinks", undefined)))
    expect(tableRow(key)).toContain(value);
});

test("the form's oversized message options match the manual", () => {
  const item = MANUAL.split(/\n(?=- |\n)/).find((item) => item.startsWith("- `on_oversized`"));
  const { on_oversized: field } = deliverySchema("sources", undefined)?.properties ?? {};
  expect(item).toContain(`\`${scalar(field?.default)}\`, the default`);
  for (const entry of field?.oneOf ?? []) expect(item).toContain(`\`${scalar(entry.const)}\``);
});

test("a connector's own batch size is shown as the default", () => {
  const batch = { messages: 65_536, bytes: 8_388_608 };
  const custom = defaults(deliverySchema("sinks", { promises: { batch } } as unknown as Connector));
  const sizes = custom.filter(([key]) => /messages|bytes/.test(key));
  expect(sizes).toEqual([
    ["batch.messages", "65536"],
    ["batch.bytes", "8388608"],
  ]);
  for (const [key, value] of sizes) expect(tableRow(key)).toContain(`${value} for \`file\``);
});
