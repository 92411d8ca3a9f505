import { MantineProvider } from "@mantine/core";
import { cleanup, render, screen } from "@testing-library/react";
import userEvent from "@testing-library/user-event";
import { useState } from "react";
import { afterEach, expect, test } from "vitest";
import type { GraphNode } from "../../../editor/graph";
import type { JsonObject } from "../../../format/exact";
import { NodeSettings } from "../NodePanel";
import type { Actions } from "../useActions";

afterEach(cleanup);

const FIELDS = new Map([
  ["status", '"paid"'],
  ["customer.city", '"Oslo"'],
  ["amount", "12.50"],
]);

/** Renders a step's form and captures its configuration. */
function form(type: string) {
  const captured: { config?: JsonObject } = {};
  function Form() {
    const [node, setNode] = useState<GraphNode>({ id: "n", type });
    const configure = (_: string, config: JsonObject) => {
      captured.config = config;
      setNode({ ...node, config });
    };
    return (
      <NodeSettings
        node={node}
        pointer="/nodes/0"
        problems={[]}
        fields={FIELDS}
        readOnly={false}
        actions={{ configure } as unknown as Actions}
      />
    );
  }
  render(
    <MantineProvider env="test">
      <Form />
    </MantineProvider>,
  );
  return captured;
}

const use = (path: string) => userEvent.click(screen.getByRole("button", { name: new RegExp(`^${path} `) }));

test("a click builds a condition from the sample, and another updates it without losing input", async () => {
  const captured = form("filter");
  await use("status");
  expect(captured.config).toEqual({ conditions: [{ field: "status", operator: "=", value: "paid" }] });
  await userEvent.click(screen.getByLabelText(/^Field/));
  await use("amount");
  expect(captured.config).toEqual({ conditions: [{ field: "amount", operator: "=", value: "12.50" }] });
  await userEvent.keyboard("100");
  await userEvent.click(screen.getByLabelText(/^Field/));
  await use("status");
  expect(captured.config).toEqual({ conditions: [{ field: "status", operator: "=", value: "100" }] });
});

test("in a mapping, a click sets the target name or copies a field as the value", async () => {
  const captured = form("mapping");
  await use("amount");
  await userEvent.keyboard("7");
  await userEvent.clear(screen.getByLabelText("Value"));
  await use("customer.city");
  expect(captured.config).toEqual({ fields: { amount: "source.customer.city" } });
});

test("in a program, a click inserts the field at the cursor", async () => {
  const captured = form("mapping");
  await userEvent.type(screen.getByRole("combobox", { name: "VRL program" }), ".city = upcase(");
  await use("customer.city");
  expect(captured.config).toEqual({ vrl: ".city = upcase(.customer.city" });
});
