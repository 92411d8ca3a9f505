import { MantineProvider } from "@mantine/core";
import { cleanup, render, screen } from "@testing-library/react";
import userEvent from "@testing-library/user-event";
import { afterEach, expect, test, vi } from "vitest";
import { Confirm } from "./Confirm";

afterEach(cleanup);

function renderDialog(overrides: { requiredText?: string; blocked?: boolean } = {}) {
  const onConfirm = vi.fn();
  render(
    <MantineProvider env="test">
      <Confirm
        title="Remove orders"
        submit="Remove"
        onConfirm={onConfirm}
        onClose={() => undefined}
        {...overrides}
      >
        71 messages are lost.
      </Confirm>
    </MantineProvider>,
  );
  return onConfirm;
}

test("Enter cannot bypass the typed confirmation", async () => {
  const onConfirm = renderDialog({ requiredText: "orders" });
  const name = screen.getByLabelText("Type orders to confirm");
  await userEvent.type(name, "order{Enter}");
  expect(onConfirm).not.toHaveBeenCalled();
  expect(screen.getByText("The name does not match.")).toBeTruthy();
  await userEvent.type(name, "s{Enter}");
  expect(onConfirm).toHaveBeenCalledOnce();
});

test("a blocked action cannot be confirmed", async () => {
  const onConfirm = renderDialog({ blocked: true });
  await userEvent.click(screen.getByRole("button", { name: "Remove" }));
  expect(onConfirm).not.toHaveBeenCalled();
});

test("Cancel has initial focus", () => {
  renderDialog();
  expect(screen.getByRole("button", { name: "Cancel" }).hasAttribute("data-autofocus")).toBe(true);
});
