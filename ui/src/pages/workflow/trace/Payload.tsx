import { Button, Code, CopyButton, Group, ScrollArea, Stack, Title } from "@mantine/core";
import { useMemo } from "react";
import type { Schemas } from "../../../api/client";
import { text as base } from "../../../text/en";
import { traceText as text } from "../../../text/trace";
import { indented, chunkAt } from "../../dead-letters/payload";

/** A payload, indented but otherwise unchanged. Copying yields the original text. */
export function Payload({ message }: { message: Schemas["MessageView"] }) {
  const { payload, encoding } = message;
  const shown = useMemo(
    () => chunkAt(encoding == null ? indented(chunkAt(payload, 0).shown) : payload, 0).shown,
    [payload, encoding],
  );
  return (
    <Stack gap="xs">
      <Group justify="space-between">
        <Title order={3}>{encoding == null ? text.payload : text.binary}</Title>
        <CopyButton value={payload}>
          {({ copied, copy }) => (
            <Button size="xs" variant="default" onClick={copy}>
              {copied ? base.state.copied : text.copy}
            </Button>
          )}
        </CopyButton>
      </Group>
      <ScrollArea.Autosize
        mah={320}
        type="auto"
        viewportProps={{ tabIndex: 0, "aria-label": text.payload, role: "region" }}
      >
        <Code block data-testid="payload" style={{ whiteSpace: "pre-wrap", overflowWrap: "anywhere" }}>
          {shown}
        </Code>
      </ScrollArea.Autosize>
    </Stack>
  );
}
