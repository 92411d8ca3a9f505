import { Group, Text } from "@mantine/core";
import { IconRefresh, IconTable } from "@tabler/icons-react";
import { ActionButton } from "../components/Action";
import { ErrorAlert } from "../components/ErrorAlert";
import { databaseText } from "../text/databases";
import type { Listing } from "./useListing";

const text = databaseText.list;

/** The button that lists the server's tables, and its error. */
export function ListTablesButton({ listing, label = text.load }: { listing: Listing; label?: string }) {
  const { query, hasAddress, isStale, load } = listing;
  const isLoaded = query.data !== undefined;
  return (
    <>
      <Group gap="xs">
        <ActionButton
          operation="discover"
          size="compact-sm"
          variant={isLoaded && !isStale ? "subtle" : "light"}
          leftSection={isLoaded ? <IconRefresh size={14} aria-hidden /> : <IconTable size={14} aria-hidden />}
          loading={query.isFetching}
          // Never disabled: a typed URL becomes an address only when this click takes its focus.
          onClick={() => {
            if (hasAddress) load();
          }}
        >
          {isLoaded ? text.refresh : label}
        </ActionButton>
        {!hasAddress && (
          <Text size="xs" c="dimmed">
            {text.missingAddress}
          </Text>
        )}
        {isLoaded && isStale && (
          <Text size="xs" role="status">
            {text.stale}
          </Text>
        )}
      </Group>
      {query.error && !query.isFetching && <ErrorAlert error={query.error} />}
      {query.data?.length === 0 && (
        <Text size="sm" role="status">
          {text.none}
        </Text>
      )}
    </>
  );
}
