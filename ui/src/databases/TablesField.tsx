import { Button, Stack } from "@mantine/core";
import { useMemo } from "react";
import type { Side } from "../api/connections";
import type { Dataset } from "../api/discovery";
import { FieldGroup, useInput, type FieldProps } from "../forms/Field";
import { scalar, type JsonObject } from "../format/exact";
import { databaseText } from "../text/databases";
import { ListTablesButton } from "./ListTablesButton";
import { namingRulesOf } from "./discoveryConfig";
import { TableSelection } from "./tableSelection";
import { AddByName } from "./AddByName";
import { SelectedTables } from "./SelectedTables";
import type { Row } from "./rows";
import { TableList } from "./TableList";
import { useListing } from "./useListing";

const text = databaseText.list;

/** The tables that a source reads: selected from the server's list, or typed. */
export function TablesField({ side, document, ...props }: FieldProps & { side: Side; document: JsonObject }) {
  const { readOnly } = useInput(props);
  const { value, onChange } = props;
  const listing = useListing(side, document);
  const { quote, home } = namingRulesOf(side, document);
  const namingRules = useMemo(() => ({ quote, home }), [quote, home]);
  const chosen = useMemo(
    () => new TableSelection(Array.isArray(value) ? value.map(scalar) : [], namingRules),
    [value, namingRules],
  );
  const set = (next: readonly string[]) => onChange(next.length === 0 ? undefined : [...next]);
  const by = (row: Row) => {
    if (row.table) return chosen.by(row.table);
    return chosen.all(row.schema) ? "name" : undefined;
  };
  const toggle = ({ schema, table }: Row) => {
    // A table included through its schema cannot be deselected individually.
    if (table && chosen.by(table) === "schema") return;
    set(table ? chosen.toggled(table) : chosen.toggledAll(schema));
  };
  const tickAll = (found: readonly Dataset[]) => {
    const unselected = found.filter((table) => chosen.by(table) === undefined);
    const added = unselected.flatMap((table) => new TableSelection([], namingRules).toggled(table));
    set([...chosen.entries, ...added]);
  };
  const datasets = listing.query.data;
  return (
    <FieldGroup {...props}>
      <Stack gap="sm">
        <SelectedTables
          pointer={props.pointer}
          chosen={chosen}
          place={namingRules}
          datasets={datasets}
          asked={side === "sources" ? listing.asked : undefined}
          readOnly={readOnly}
          onChange={set}
        />
        {!readOnly && <ListTablesButton listing={listing} />}
        {datasets !== undefined && datasets.length > 0 && (
          <TableList
            datasets={datasets}
            by={by}
            onToggle={toggle}
            several
            readOnly={readOnly}
            beside={(found) =>
              found.length < datasets.length &&
              found.some((table) => chosen.by(table) === undefined) && (
                <Button size="compact-xs" variant="default" onClick={() => tickAll(found)}>
                  {text.tickFound(found.length)}
                </Button>
              )
            }
          />
        )}
        {!readOnly && <AddByName onAdd={(name) => set([...chosen.entries, name])} />}
      </Stack>
    </FieldGroup>
  );
}
