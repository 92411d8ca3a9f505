import { Box, Button, Collapse, Stack, Text } from "@mantine/core";
import { useDisclosure } from "@mantine/hooks";
import { useContext } from "react";
import { createPortal } from "react-dom";
import type { Side } from "../api/connections";
import { FormContext, SchemaField, useInput, type FieldProps } from "../forms/Field";
import { member, scalar, type Json, type JsonObject } from "../format/exact";
import { ServerMessage } from "../components/ServerMessage";
import { databaseText } from "../text/databases";
import { entriesOf } from "./columns";
import { ColumnsFromMessage } from "./ColumnsFromMessage";
import { ColumnLookup, type ColumnPair } from "./ColumnLookup";
import { ColumnMatches } from "./ColumnMatches";
import { suggestMatches } from "./match";
import { IncomingMessageContext } from "./message";

const text = databaseText.columns;

/** Maps message fields to a sink's columns, from editable suggestions or manually. */
export function ColumnsField({
  side,
  document,
  ...props
}: FieldProps & { side: Side; document: JsonObject }) {
  const { readOnly } = useInput(props);
  const table = scalar(member(member(document, "config"), "table"));
  const isSingleTable = table !== "" && !table.includes("{");
  const incoming = useContext(IncomingMessageContext);
  const applySuggestions = ({ source, target }: ColumnPair) => {
    // A table that does not exist yet gets the source's column names.
    const matches = suggestMatches(source, target.length > 0 ? target : source);
    if (source.length > 0) props.onChange(entriesOf(matches, target) as unknown as Json);
  };
  return (
    <Stack gap="xs">
      {!readOnly && (
        <Stack gap={6} component="section" aria-label={text.title}>
          <Text size="sm" fw={600}>
            {text.title}
          </Text>
          <Text size="xs" c="dimmed">
            <ServerMessage>{text.hint}</ServerMessage>
          </Text>
          {!isSingleTable ? (
            <Text size="xs">
              <ServerMessage>{text.needsTable}</ServerMessage>
            </Text>
          ) : (
            <ColumnLookup
              side={side}
              document={document}
              table={table}
              submitLabel={text.suggest}
              onLoad={applySuggestions}
            >
              {(columns) => <ColumnMatches columns={columns} value={props.value} onChange={props.onChange} />}
            </ColumnLookup>
          )}
        </Stack>
      )}
      {incoming?.container &&
        isSingleTable &&
        !readOnly &&
        createPortal(
          <ColumnsFromMessage
            key={table}
            side={side}
            document={document}
            table={table}
            fields={incoming.fields}
            value={props.value}
            onChange={props.onChange}
          />,
          incoming.container,
        )}
      <ManualColumns {...props} />
    </Stack>
  );
}

/** The full form for each column, collapsed because it can be long. */
function ManualColumns(props: FieldProps) {
  const { problems } = useContext(FormContext);
  const hasError = problems.some((problem) => problem.pointer.startsWith(props.pointer));
  const [isOpen, { toggle }] = useDisclosure(false);
  const columns = Array.isArray(props.value) ? props.value.length : 0;
  return (
    <Box data-fold>
      <Button size="compact-sm" variant="subtle" aria-expanded={isOpen || hasError} onClick={toggle} mb="xs">
        {text.manual(columns)}
      </Button>
      <Collapse expanded={isOpen || hasError}>
        <SchemaField {...props} />
      </Collapse>
    </Box>
  );
}
