import { describe, expect, it } from "vitest";
import { vrlPathOf, suggest } from "./suggest";

const FIELDS = ["customer.city", "customer.mail", "items.0.sku", "order-no"];
const suggestionsFor = (inputText: string) =>
  suggest(inputText, inputText.length, FIELDS).items.map(({ insertText }) => insertText);

describe("VRL autocomplete", () => {
  it("formats fields as VRL paths", () => {
    expect(FIELDS.map(vrlPathOf)).toEqual([
      ".customer.city",
      ".customer.mail",
      ".items[0].sku",
      '."order-no"',
    ]);
  });

  it("suggests fields after a dot, attributes after a percent sign, and functions by prefix", () => {
    expect(suggestionsFor(".x = .cust")).toEqual([".customer.city", ".customer.mail"]);
    expect(suggestionsFor("%me")).toEqual(["%metadata"]);
    expect(suggestionsFor(".x = parse_js")).toEqual(["parse_json("]);
    expect(suggest(".x = parse_js", 13, []).from).toBe(5);
  });

  it("suggests nothing in strings or comments, or after a value", () => {
    expect(suggestionsFor('.x = "par')).toEqual([]);
    expect(suggestionsFor("# par")).toEqual([]);
    expect(suggestionsFor("parse_json!(.a).cus")).toEqual([]);
    expect(suggestionsFor("")).toEqual([]);
  });
});
