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
import { LazyTableList } from "./LazyTableList";
import { useListing } from "./useListing";

const text = databaseText.list;

/** The tables that a source reads: selected from the server's list, or typed. */
export function TablesField({ side, document, ...props }: FieldProps & { side: Side; document: JsonObject }) {
  const { readOnly } = useInput(props);
  const { value, onChange } = props;
  const listing = useListing(side, document);
  const { quote, defaultSchema } = namingRulesOf(side, document);
  const namingRules = useMemo(() => ({ quote, defaultSchema }), [quote, defaultSchema]);
  const selection = useMemo(
    () => new TableSelection(Array.isArray(value) ? value.map(scalar) : [], namingRules),
    [value, namingRules],
  );
  const set = (next: readonly string[]) => onChange(next.length === 0 ? undefined : [...next]);
  const selectedBy = (row: Row) => {
    if (row.table) return selection.selectedBy(row.table);
    return selection.hasSchema(row.schema) ? "name" : undefined;
  };
  const toggle = ({ schema, table }: Row) => {
    // A table included through its schema cannot be deselected individually.
    if (table && selection.selectedBy(table) === "schema") return;
    set(table ? selection.toggled(table) : selection.toggledSchema(schema));
  };
  const selectAll = (matches: readonly Dataset[]) => {
    const unselected = matches.filter((table) => selection.selectedBy(table) === undefined);
    const added = unselected.flatMap((table) => new TableSelection([], namingRules).toggled(table));
    set([...selection.entries, ...added]);
  };
  const datasets = listing.query.data;
  return (
    <FieldGroup {...props}>
      <Stack gap="sm">
        <SelectedTables
          pointer={props.pointer}
          selection={selection}
          namingRules={namingRules}
          datasets={datasets}
          listedConfig={side === "sources" ? listing.listedConfig : undefined}
          readOnly={readOnly}
          onChange={set}
        />
        {!readOnly && <ListTablesButton listing={listing} />}
        {datasets !== undefined && datasets.length > 0 && (
          <LazyTableList
            datasets={datasets}
            selectedBy={selectedBy}
            onToggle={toggle}
            multiple
            readOnly={readOnly}
            renderActions={(matches) =>
              matches.length < datasets.length &&
              matches.some((table) => selection.selectedBy(table) === undefined) && (
                <Button size="compact-xs" variant="default" onClick={() => selectAll(matches)}>
                  {text.selectMatches(matches.length)}
                </Button>
              )
            }
          />
        )}
        {!readOnly && <AddByName onAdd={(name) => set([...selection.entries, name])} />}
      </Stack>
    </FieldGroup>
  );
}
