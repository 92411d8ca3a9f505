import { expect, test } from "vitest";
import { minimapShape } from "./minimap";

test("the minimap covers every node and is empty without nodes", () => {
  const nodes = [
    { id: "a", type: "source", x: -100, y: 0 },
    { id: "b", type: "sink", x: 300, y: 200 },
  ];
  const { box, shapes } = minimapShape({ nodes, edges: [] });
  expect(box).toEqual({ x: -140, y: -40, width: 696, height: 344 });
  expect(shapes).toBe("M-100 0h216v64h-216zM300 200h216v64h-216z");
  expect(minimapShape({ nodes: [], edges: [] })).toEqual({
    box: { x: 0, y: 0, width: 0, height: 0 },
    shapes: "",
  });
});
