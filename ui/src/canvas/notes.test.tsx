import { MantineProvider } from "@mantine/core";
import { cleanup, render, screen } from "@testing-library/react";
import { afterEach, expect, test } from "vitest";
import { NoteList } from "./NoteList";

afterEach(cleanup);

test("notes are rendered as plain text, and there is no list without notes", () => {
  const notes = [{ id: "note-1", text: "<img src=x>\nsecond", colour: "pink" }];
  const { container, rerender } = render(<NoteList notes={notes} title="Notes" />, {
    wrapper: MantineProvider,
  });
  expect(screen.getByRole("region", { name: "Notes" }).textContent).toBe("Notes<img src=x>\nsecond");
  expect(container.querySelector("img")).toBeNull();
  rerender(<NoteList notes={[3]} title="Notes" />);
  expect(screen.queryByRole("region")).toBeNull();
});
