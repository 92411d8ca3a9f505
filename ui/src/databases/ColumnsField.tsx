import { Box, Button, Collapse, Stack, Text } from "@mantine/core";
import { useDisclosure } from "@mantine/hooks";
import { useContext } from "react";
import { createPortal } from "react-dom";
import type { Side } from "../api/connections";
import { FormContext, SchemaField, useInput, type FieldProps } from "../forms/Field";
import { member, scalar, type Json, type JsonObject } from "../format/exact";
import { Said } from "../parts/Said";
import { databaseText } from "../text/databases";
import { entriesOf } from "./columns";
import { FromMessage } from "./FromMessage";
import { Lookup, type Sides } from "./Lookup";
import { Matches } from "./Matches";
import { propose } from "./match";
import { ComingContext } from "./message";

const text = databaseText.columns;

/** Maps message fields to a sink's columns, from editable suggestions or manually. */
export function ColumnsField({
  side,
  document,
  ...props
}: FieldProps & { side: Side; document: JsonObject }) {
  const { readOnly } = useInput(props);
  const table = scalar(member(member(document, "config"), "table"));
  const isOne = table !== "" && !table.includes("{");
  const coming = useContext(ComingContext);
  const take = ({ source, target }: Sides) => {
    // A table that does not exist yet gets the source's column names.
    const matches = propose(source, target.length > 0 ? target : source);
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
            <Said>{text.hint}</Said>
          </Text>
          {!isOne ? (
            <Text size="xs">
              <Said>{text.needsTable}</Said>
            </Text>
          ) : (
            <Lookup side={side} document={document} table={table} go={text.go} onFound={take}>
              {(sides) => <Matches sides={sides} value={props.value} onChange={props.onChange} />}
            </Lookup>
          )}
        </Stack>
      )}
      {coming?.place &&
        isOne &&
        !readOnly &&
        createPortal(
          <FromMessage
            key={table}
            side={side}
            document={document}
            table={table}
            fields={coming.fields}
            value={props.value}
            onChange={props.onChange}
          />,
          coming.place,
        )}
      <ByHand {...props} />
    </Stack>
  );
}

/** The full form for each column, collapsed because it can be long. */
function ByHand(props: FieldProps) {
  const { problems } = useContext(FormContext);
  const isWrong = problems.some((problem) => problem.pointer.startsWith(props.pointer));
  const [isOpen, { toggle }] = useDisclosure(false);
  const columns = Array.isArray(props.value) ? props.value.length : 0;
  return (
    <Box data-fold>
      <Button size="compact-sm" variant="subtle" aria-expanded={isOpen || isWrong} onClick={toggle} mb="xs">
        {text.byHand(columns)}
      </Button>
      <Collapse expanded={isOpen || isWrong}>
        <SchemaField {...props} />
      </Collapse>
    </Box>
  );
}
