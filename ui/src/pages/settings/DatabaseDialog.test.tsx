import { MantineProvider } from "@mantine/core";
import { QueryClient, QueryClientProvider } from "@tanstack/react-query";
import { cleanup, render, screen } from "@testing-library/react";
import userEvent from "@testing-library/user-event";
import { afterEach, expect, test, vi } from "vitest";
import { saveDatabase, testDatabase, type DatabaseChange } from "../../api/settings";
import { DatabaseDialog } from "./DatabaseDialog";

vi.mock("../../api/settings", () => ({
  pendingDatabaseQuery: { queryKey: ["database", "pending"] },
  saveDatabase: vi.fn(),
  testDatabase: vi.fn(),
}));

afterEach(cleanup);

const COPY: DatabaseChange = {
  type: "sqlite",
  conn: "a.db",
  effect: "copy",
  message: "Everything is copied at the restart.",
  warnings: ["Remove the flag."],
};

test("only tested settings can be saved, and their effect is shown first", async () => {
  const onClose = vi.fn();
  render(
    <MantineProvider env="test">
      <QueryClientProvider client={new QueryClient()}>
        <DatabaseDialog initial={{ type: "raft", conn: "" }} onClose={onClose} />
      </QueryClientProvider>
    </MantineProvider>,
  );
  const press = async (name: string) => userEvent.click(await screen.findByRole("button", { name }));
  await userEvent.selectOptions(screen.getByLabelText("Type"), "sqlite");
  await userEvent.type(screen.getByLabelText("Connection"), "a.d");

  vi.mocked(testDatabase).mockRejectedValueOnce(new Error("refused")).mockResolvedValue(COPY);
  await press("Test connection");
  await screen.findByRole("alert");
  expect(screen.queryByRole("button", { name: "Save" })).toBeNull();

  await press("Test connection");
  expect((await screen.findByRole("status")).textContent).toMatch(/copied at the restart.*Remove the flag/);
  await userEvent.type(screen.getByLabelText("Connection"), "b");
  expect(screen.queryByRole("button", { name: "Save" })).toBeNull();

  await press("Test connection");
  await press("Save");
  await vi.waitFor(() => expect(onClose).toHaveBeenCalled());
  expect(vi.mocked(saveDatabase).mock.calls).toEqual([[{ type: "sqlite", conn: "a.db" }]]);
});
