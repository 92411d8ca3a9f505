import { expect, test } from "vitest";
import { compacted, differingRange, indented, chunkAt, forReplay, SHOWN_MAX, forEditing } from "./payload";

/**
 * Things that a parse and serialize would alter: large integers, trailing zeros, escapes and duplicate keys.
 */
const EXACT = '{"n":9007199254740993,"f":1.10,"e":"\\u00e9 \\"{[,: ","x":[],"x":{},"big":1E400,"a":[1,[2]]}';

test("D13: an edit changes only the edited bytes", () => {
  const shown = forEditing(EXACT);
  expect(shown.split("\n")).toContain('  "n": 9007199254740993,');
  expect(forReplay(EXACT, shown)).toBe(EXACT);
  expect(forReplay(EXACT, shown.replace("1.10", "1.20"))).toBe(EXACT.replace("1.10", "1.20"));
});

test("D13: a payload that was not minified is edited and sent as is", () => {
  for (const payload of ['{ "a": 1 }\n', "a,b\r\n1, 2\r\n", '"a  b"', "", '{"a": ', "7"]) {
    expect(forEditing(payload)).toBe(payload);
    expect(forReplay(payload, `${payload} `)).toBe(`${payload} `);
  }
});

test("invalid JSON is not minified, since a missing quote would lose spaces", () => {
  expect(forReplay('{"a":1}', '{ "a: 1 }')).toBe('{ "a: 1 }');
});

test("indentation only adds whitespace between tokens", () => {
  expect(compacted(indented(EXACT))).toBe(EXACT);
  expect(indented('{"a":[1,{}],"b":[]}')).toBe('{\n  "a": [\n    1,\n    {}\n  ],\n  "b": []\n}');
});

test("D14: a large message is split into 64 KiB chunks that add up to the whole", () => {
  const lines = Array.from({ length: 20_000 }, (_, index) => `line ${index}`).join("\n");
  for (const text of [lines, "😀".repeat(100_000), `a${"😀".repeat(100_000)}`]) {
    let seen = "";
    while (seen.length < text.length) {
      const chunk = chunkAt(text, seen.length);
      expect(chunk.shown.length).toBeLessThanOrEqual(SHOWN_MAX);
      expect(chunk.before).toBe(seen);
      expect(chunk.before + chunk.shown + chunk.after).toBe(text);
      // A lone surrogate cannot be encoded as UTF-8 and would not round-trip.
      expect(new TextDecoder().decode(new TextEncoder().encode(chunk.shown))).toBe(chunk.shown);
      seen += chunk.shown;
    }
  }
});

test("D14: a diff of a large message covers only the changed region", () => {
  const text = "x".repeat(1_000_000);
  const [before, after] = differingRange(`${text}old${text}`, `${text}new${text}`);
  expect(before).toContain("old");
  expect(after).toContain("new");
  expect(before.length).toBeLessThan(2_000);
});
