import { expect, test } from "vitest";
import { programOf, unchanged } from "./change";

test("an unchanged field generates no program", () => {
  expect(programOf([unchanged("amount", "12.50"), unchanged("note", '"a\\nb"')])).toBe("");
});

test("renames a field if it exists, including nested fields", () => {
  const city = { ...unchanged("customer.city", '"Oslo"'), name: "city of birth" };
  expect(programOf([city])).toBe('if exists(.customer.city) { ."city of birth" = del(.customer.city) }');
  expect(programOf([{ ...city, name: " " }])).toBe("");
});

test("replaces a matching value and keeps its type", () => {
  const value = (original: string, inputText: string) =>
    programOf([{ ...unchanged("a", original), value: inputText }]);
  expect(value('"XXX"', "12")).toBe('if .a == "XXX" { .a = "12" }');
  expect(value("-3", "4")).toBe("if .a == -3 { .a = 4 }");
  expect(value("null", "{{a}}\n")).toBe('if .a == null { .a = "\\{\\{a\\}\\}\\n" }');
});

test("a number keeps its digits", () => {
  const program = programOf([{ ...unchanged("a", "9007199254740993"), value: "12.50" }]);
  expect(program).toBe('if .a == parse_json!("9007199254740993") { .a = parse_json!("12.50") }');
});
