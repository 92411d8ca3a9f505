import { expect, test } from "vitest";
import { HEALTH_STYLES } from "./states";
import { HEALTH_LABELS } from "./summary";

test("D18: every state has its own shape and label, not only a color", () => {
  const styles = Object.values(HEALTH_STYLES);
  expect(new Set(styles.map((style) => style.shape)).size).toBe(styles.length);
  expect(new Set(Object.values(HEALTH_LABELS)).size).toBe(styles.length);
});
