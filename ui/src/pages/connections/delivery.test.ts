import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Connector } from "../../api/connections";
import type { Schema } from "../../forms/schema";
import { scalar } from "../../format/exact";
import { deliveryOf } from "./delivery";

const MANUAL = readFileSync("../docs/workflows.md", "utf8");

/** Keys in the manual's notation (`batch.messages`), with their defaults. */
function defaults(schema: Schema | undefined, before = ""): [string, string][] {
  return Object.entries(schema?.properties ?? {}).flatMap(([name, each]) =>
    each.properties
      ? defaults(each, `${before}${name}.`)
      : [[`${before}${name}`, scalar(each.default)] as [string, string]],
  );
}

const told = (key: string) =>
  MANUAL.split("\n")
    .find((line) => line.startsWith(`| \`${key}\` |`))
    ?.replaceAll(/(\d),(?=\d)/g, "$1");

test("what the form says of delivery is what the manual says", () => {
  for (const [key, value] of defaults(deliveryOf("sinks", undefined))) expect(told(key)).toContain(value);
});

test("what the form says of a source's large messages is what the manual says", () => {
  const said = MANUAL.split("`on_oversized` says").at(1)?.split("beside `config` of a sink").at(0);
  const { on_oversized: field } = deliveryOf("sources", undefined)?.properties ?? {};
  expect(said).toContain(`\`${scalar(field?.default)}\`, the default`);
  for (const each of field?.oneOf ?? []) expect(said).toContain(`\`${scalar(each.const)}\``);
});

test("a kind with batches of its own size says so", () => {
  const batch = { messages: 65_536, bytes: 8_388_608 };
  const own = defaults(deliveryOf("sinks", { promises: { batch } } as unknown as Connector));
  const sizes = own.filter(([key]) => /messages|bytes/.test(key));
  expect(sizes).toEqual([
    ["batch.messages", "65536"],
    ["batch.bytes", "8388608"],
  ]);
  for (const [key, value] of sizes) expect(told(key)).toContain(`${value} for the sink \`file\``);
});
