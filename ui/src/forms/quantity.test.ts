import { expect, test } from "vitest";
import { scalar } from "../format/exact";
import { bestUnit, fromUnit, UNITS } from "./quantity";

test("a quantity is shown in the largest unit that loses nothing", () => {
  const units = ["120000", "90000", "1001", "0"].map((ms) => bestUnit(ms, UNITS["ms"] ?? [])?.[0]);
  expect(units).toEqual(["min", "s", "ms", undefined]);
});

test("D13: input is converted exactly, and references are kept", () => {
  const inputs = ["1.1", ".5", "9007199254740993", "${env:WAIT}", ""];
  expect(inputs.map((input) => scalar(fromUnit(input, ["s", 1000n])))).toEqual([
    "1100",
    "500",
    "9007199254740993000",
    "${env:WAIT}",
    "",
  ]);
});
