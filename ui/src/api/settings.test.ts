import { expect, test } from "vitest";
import { formatInline, settingBody, isSecret, parseSettings, formatForEditing } from "./settings";

const response = `{"data":[{"name":"limit","value":12345678901234567890,"etag":"\\"3\\"","changed_at":"2026-01-01T00:00:00Z"},
{"name":"smtp.password","value":{"$secret":"set"},"etag":"\\"4\\"","changed_at":"2026-01-01T00:00:00Z"}]}`;

test("D13: a 64-bit number survives editing", () => {
  const [limit] = parseSettings(response);
  expect(formatInline(limit?.value)).toBe("12345678901234567890");
  const edited = formatForEditing(limit?.value);
  expect(settingBody(edited.kind, edited.text)).toBe('{"value":12345678901234567890}');
});

test("D12: secrets are recognized, and the mask is never used as the value", () => {
  const [limit, secret] = parseSettings(response);
  expect([isSecret(limit?.value), isSecret(secret?.value)]).toEqual([false, true]);
  expect(isSecret({ host: "a", password: { $secret: "set" } })).toBe(false);
});

test("strings are sent as strings, and invalid JSON is rejected before sending", () => {
  expect(settingBody("text", 'say "hi"')).toBe('{"value":"say \\"hi\\""}');
  expect(settingBody("json", "[1, 2]")).toBe('{"value":[1, 2]}');
  expect(() => settingBody("json", "{a: 1}")).toThrow();
  expect(() => settingBody("json", "")).toThrow();
});
