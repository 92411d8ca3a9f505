import { MantineProvider } from "@mantine/core";
import { cleanup, render, screen } from "@testing-library/react";
import { afterEach, expect, test } from "vitest";
import { Findings } from "./Findings";

afterEach(cleanup);

test("lists errors first, each with a copyable statement", () => {
  render(
    <MantineProvider env="test">
      <Findings
        findings={[
          {
            weight: "warning",
            text: "`orders` has no key",
            mend: "ALTER TABLE orders REPLICA IDENTITY FULL",
          },
          {
            weight: "fault",
            text: "`wal_level` is not `logical`",
            mend: "ALTER SYSTEM SET wal_level = 'logical'",
          },
          { weight: "note", text: "the server is version 15" },
        ]}
      />
    </MantineProvider>,
  );
  const titles = screen.getAllByRole("region").map((region) => region.getAttribute("aria-label"));
  expect(titles).toEqual(["Required before starting", "Recommended", "Notes"]);
  const [needed] = screen.getAllByRole("region");
  expect(needed?.textContent).toContain("wal_level is not logical");
  const copies = screen.getAllByRole("button").map((button) => button.getAttribute("aria-label"));
  expect(copies).toEqual([
    "Copy: ALTER SYSTEM SET wal_level = 'logical'",
    "Copy: ALTER TABLE orders REPLICA IDENTITY FULL",
  ]);
});
