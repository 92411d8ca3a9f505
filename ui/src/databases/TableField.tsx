import { Button, Group, Stack } from "@mantine/core";
import { useDisclosure } from "@mantine/hooks";
import { useContext } from "react";
import type { Side } from "../api/connections";
import { SchemaField, useInput, type FieldProps } from "../forms/Field";
import { scalar, type JsonObject } from "../format/exact";
import { databaseText } from "../text/databases";
import { ListTablesButton } from "./ListTablesButton";
import { namingRulesOf } from "./discoveryConfig";
import { TableSelection } from "./tableSelection";
import { IncomingMessageContext } from "./message";
import { formatTableName } from "./names";
import { LazyTableList } from "./LazyTableList";
import { useListing } from "./useListing";

const text = databaseText.picker;

/** A sink's target table: typed, possibly with placeholders, or selected from the existing tables. */
export function TableField({ side, document, ...props }: FieldProps & { side: Side; document: JsonObject }) {
  const { readOnly } = useInput(props);
  const [isOpen, { open, close }] = useDisclosure(false);
  const listing = useListing(side, document);
  const namingRules = namingRulesOf(side, document);
  const selection = new TableSelection([scalar(props.value)], namingRules);
  const datasets = listing.query.data;
  const isInEditor = useContext(IncomingMessageContext) !== undefined;
  return (
    <Stack gap="xs">
      <SchemaField {...props} />
      {!readOnly && !isOpen && (
        <Group>
          <Button
            size="compact-sm"
            variant="light"
            onClick={() => {
              open();
              if (listing.hasAddress && datasets === undefined) listing.load();
            }}
          >
            {text.choose}
          </Button>
        </Group>
      )}
      {isOpen && (
        <>
          <ListTablesButton listing={listing} />
          {datasets !== undefined && datasets.length > 0 && (
            <LazyTableList
              datasets={datasets}
              selectedBy={(row) => (row.table ? selection.selectedBy(row.table) : undefined)}
              onToggle={({ table }) => {
                if (!table) return;
                props.onChange(formatTableName(table, namingRules.quote));
                // Close the list so that it does not push the next field out of view.
                if (isInEditor) close();
              }}
              multiple={false}
            />
          )}
          <Group>
            <Button size="compact-sm" variant="subtle" onClick={close}>
              {text.hide}
            </Button>
          </Group>
        </>
      )}
    </Stack>
  );
}
