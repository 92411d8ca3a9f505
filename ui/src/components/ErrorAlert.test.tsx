import { MantineProvider } from "@mantine/core";
import { cleanup, render, screen } from "@testing-library/react";
import { afterEach, expect, test } from "vitest";
import { Problem } from "../api/problem";
import { ErrorAlert } from "./ErrorAlert";

afterEach(cleanup);

test("D9: shows the cause, then the location, then the remedy", () => {
  const error = new Problem(422, {
    title: "Unprocessable",
    detail: "the sink has no address",
    hint: "Give it one.",
    errors: [{ pointer: "/config/url", message: "is missing", warning: false }],
  });
  render(
    <MantineProvider env="test">
      <ErrorAlert error={error} />
    </MantineProvider>,
  );
  const alertText = screen.getByRole("alert").textContent;
  expect(alertText).toMatch(/^the sink has no address.*URL: is missing.*Give it one\./);
});
