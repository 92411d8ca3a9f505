import { MantineProvider } from "@mantine/core";
import { QueryClient, QueryClientProvider } from "@tanstack/react-query";
import { cleanup, render, screen } from "@testing-library/react";
import userEvent from "@testing-library/user-event";
import { afterEach, expect, test, vi } from "vitest";
import type { Connector, Side } from "../../api/connections";
import type { JsonObject } from "../../format/exact";
import { ConnectionForm } from "./ConnectionForm";

afterEach(cleanup);

function renderForm(side: Side, promises: JsonObject, value: JsonObject) {
  const onChange = vi.fn();
  const connector = { schema: { type: "object" }, promises } as unknown as Connector;
  const form = { side, connector, value, onChange, problems: [], readOnly: false, isNew: false };
  render(
    <QueryClientProvider client={new QueryClient()}>
      <MantineProvider env="test">
        <ConnectionForm {...form} />
      </MantineProvider>
    </QueryClientProvider>,
  );
  return onChange;
}

const orders = { id: "orders", type: "file", config: {} };

test("a source form offers a policy for oversized messages", async () => {
  const onChange = renderForm("sources", { push: false }, orders);
  await userEvent.click(screen.getByRole("button", { name: "Delivery" }));
  await userEvent.selectOptions(screen.getByLabelText("On oversized messages"), "stop");
  expect(onChange).toHaveBeenCalledExactlyOnceWith({ ...orders, on_oversized: "stop" });
});

test("a push source has no oversized message policy", () => {
  renderForm("sources", { push: true }, orders);
  expect(screen.queryByRole("button", { name: "Delivery" })).toBeNull();
});

test("delivery settings are expanded if any is set", () => {
  renderForm("sinks", {}, { ...orders, on_table_event: "ignore" });
  expect(screen.getByRole("button", { name: "Delivery" }).getAttribute("aria-expanded")).toBe("true");
  expect(screen.getByLabelText<HTMLSelectElement>("On table event").value).toBe("ignore");
});

test("an edit keeps the named connection", async () => {
  const source = { ...orders, connection: "shop" };
  const onChange = renderForm("sources", { push: false }, source);

  await userEvent.click(screen.getByRole("button", { name: "Delivery" }));
  await userEvent.selectOptions(screen.getByLabelText("On oversized messages"), "stop");
  expect(onChange).toHaveBeenCalledExactlyOnceWith({ ...source, on_oversized: "stop" });
});
