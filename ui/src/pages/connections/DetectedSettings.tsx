import { Stack, Text } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { OPERATIONS, testConnection, type Side } from "../../api/connections";
import { useCan } from "../../app/session";
import { MessageWithKeyLinks } from "../../forms/MessageWithKeyLinks";
import { member, parseExact, printExact, scalar, type JsonObject } from "../../format/exact";
import { connectionText as text } from "../../text/connections";

/** Debounce delay before probing. */
const DEBOUNCE_MS = 400;

/** The key that names the input of each source type whose probe is cheap and has no side effects. */
const PROBED_KEYS: Readonly<Record<string, string>> = { file: "local_path" };

/** The field below which probe results are shown; `undefined` for types that are not probed. */
export function probedField(side: Side, value: JsonObject): string | undefined {
  const key = side === "sources" ? PROBED_KEYS[scalar(member(value, "type"))] : undefined;
  return key !== undefined && scalar(member(member(value, "config"), key)) !== ""
    ? `/config/${key}`
    : undefined;
}

/** Shows what the node detects at the source's location as the user types. */
export function DetectedSettings({ value }: { value: JsonObject }) {
  const can = useCan()(OPERATIONS.sources.test);
  const [debouncedConfig] = useDebouncedValue(printExact(value), DEBOUNCE_MS);
  const { data } = useQuery({
    queryKey: ["sources", "found", debouncedConfig],
    queryFn: () => testConnection("sources", parseExact(debouncedConfig) as JsonObject),
    placeholderData: keepPreviousData,
    retry: false,
    enabled: can,
  });
  if (!data?.message) return null;
  return (
    <Stack gap={4} role="status" data-testid="found" fz="sm" style={{ overflowWrap: "anywhere" }}>
      <Text size="sm" fw={600}>
        {data.ok ? text.detected.title : text.detected.unreadable}
      </Text>
      {data.message.split("\n").map((line) => (
        <div key={line}>
          <MessageWithKeyLinks pointer="/config">{line}</MessageWithKeyLinks>
        </div>
      ))}
    </Stack>
  );
}
