import { describe, expect, it } from "vitest";
import { pathOf, suggest } from "./suggest";

const FIELDS = ["customer.city", "customer.mail", "items.0.sku", "order-no"];
const offered = (typed: string) => suggest(typed, typed.length, FIELDS).all.map(({ put }) => put);

describe("VRL autocomplete", () => {
  it("formats fields as VRL paths", () => {
    expect(FIELDS.map(pathOf)).toEqual([".customer.city", ".customer.mail", ".items[0].sku", '."order-no"']);
  });

  it("suggests fields after a dot, attributes after a percent sign, and functions by prefix", () => {
    expect(offered(".x = .cust")).toEqual([".customer.city", ".customer.mail"]);
    expect(offered("%me")).toEqual(["%metadata"]);
    expect(offered(".x = parse_js")).toEqual(["parse_json("]);
    expect(suggest(".x = parse_js", 13, []).from).toBe(5);
  });

  it("suggests nothing in strings or comments, or after a value", () => {
    expect(offered('.x = "par')).toEqual([]);
    expect(offered("# par")).toEqual([]);
    expect(offered("parse_json!(.a).cus")).toEqual([]);
    expect(offered("")).toEqual([]);
  });
});
