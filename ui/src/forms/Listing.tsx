import { Group, Pagination, Text, TextInput } from "@mantine/core";
import { useDebouncedCallback } from "@mantine/hooks";
import { IconSearch } from "@tabler/icons-react";
import { useState } from "react";
import { listingText } from "../text/listing";
import { PAGE_ROWS } from "./list-search";

/** A search-as-you-type input that updates the URL. */
export function SearchBox({
  label,
  value,
  onChange,
}: {
  label: string;
  value: string | undefined;
  onChange: (next: string | undefined) => void;
}) {
  const [inputText, setInputText] = useState(value ?? "");
  const [sent, setSent] = useState(value);
  // The browser's Back button changes the URL without typing.
  if (value !== sent) {
    setSent(value);
    setInputText(value ?? "");
  }
  const send = useDebouncedCallback((next: string) => {
    const searchText = next.trim() || undefined;
    setSent(searchText);
    onChange(searchText);
  }, 300);
  return (
    <TextInput
      type="search"
      aria-label={label}
      placeholder={label}
      leftSection={<IconSearch size={16} aria-hidden />}
      maw={360}
      style={{ flex: "1 1 200px" }}
      value={inputText}
      onChange={(event) => {
        setInputText(event.currentTarget.value);
        send(event.currentTarget.value);
      }}
    />
  );
}

/** Pagination controls. */
export function Pages({
  total,
  page = 1,
  onChange,
}: {
  total: number;
  page?: number | undefined;
  onChange: (page: number | undefined) => void;
}) {
  const from = Math.min((page - 1) * PAGE_ROWS + 1, total);
  const pages = Math.ceil(total / PAGE_ROWS);
  return (
    <Group justify="space-between" gap="sm">
      <Text size="sm" c="dimmed" role="status">
        {listingText.rows(from, Math.min(page * PAGE_ROWS, total), total)}
      </Text>
      {pages > 1 && (
        <Pagination
          size="sm"
          total={pages}
          value={page}
          onChange={(next) => onChange(next === 1 ? undefined : next)}
          getItemProps={(item) => ({ "aria-label": listingText.page(item) })}
          getControlProps={(control) => ({ "aria-label": listingText.pager[control] })}
        />
      )}
    </Group>
  );
}
