import { Group, Text, TextInput } from "@mantine/core";
import { IconAlertTriangle, IconSearch } from "@tabler/icons-react";
import { useVirtualizer } from "@tanstack/react-virtual";
import { useId, useMemo, useRef, useState, type KeyboardEvent, type ReactNode } from "react";
import type { Dataset } from "../api/discovery";
import { databaseText } from "../text/databases";
import type { SelectedBy } from "./tableSelection";
import { matchingRows, type Row } from "./rows";
import "./databases.css";

const text = databaseText.list;

/** Row height. */
const ROW_PX = 32;

interface Props {
  readonly datasets: readonly Dataset[];
  /** Whether and how a table or schema is selected. */
  readonly selectedBy: (row: Row) => SelectedBy | undefined;
  readonly onToggle: (row: Row) => void;
  /** Allows selecting multiple tables and whole schemas. */
  readonly multiple: boolean;
  readonly readOnly?: boolean;
  /** Actions on all search results. */
  readonly renderActions?: (matches: readonly Dataset[]) => ReactNode;
}

/** A searchable list of tables grouped by schema. Virtualized, because there can be thousands. */
export function TableList({
  datasets,
  selectedBy,
  onToggle,
  multiple,
  readOnly = false,
  renderActions,
}: Props) {
  const [inputText, setInputText] = useState("");
  const rows = useMemo(() => matchingRows(datasets, inputText), [datasets, inputText]);
  const matches = useMemo(() => rows.flatMap((row) => (row.table ? [row.table] : [])), [rows]);
  const [requestedIndex, setActive] = useState(0);
  const active = Math.min(requestedIndex, rows.length - 1);
  const containerRef = useRef<HTMLDivElement>(null);
  const id = useId();
  // eslint-disable-next-line react-hooks/incompatible-library -- The compiler is not used.
  const virtualizer = useVirtualizer({
    count: rows.length,
    getScrollElement: () => containerRef.current,
    estimateSize: () => ROW_PX,
    overscan: 12,
    getItemKey: (index) => rows[index]?.key ?? index,
  });
  const moveTo = (index: number) => {
    const next = Math.max(0, Math.min(index, rows.length - 1));
    setActive(next);
    virtualizer.scrollToIndex(next);
  };
  const choose = (index: number) => {
    const row = rows[index];
    if (!row || readOnly || (!multiple && !row.table)) return;
    onToggle(row);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const page = Math.max(1, Math.floor((containerRef.current?.clientHeight ?? ROW_PX) / ROW_PX) - 1);
    const moves: Record<string, number> = {
      ArrowDown: active + 1,
      ArrowUp: active - 1,
      PageDown: active + page,
      PageUp: active - page,
      Home: 0,
      End: rows.length - 1,
    };
    const to = moves[event.key];
    if (to !== undefined) moveTo(to);
    else if (event.key === " " || event.key === "Enter") choose(active);
    else return;
    event.preventDefault();
  };
  return (
    <div className="tables">
      <Group gap="xs">
        <TextInput
          type="search"
          size="xs"
          aria-label={text.search}
          placeholder={text.search}
          leftSection={<IconSearch size={14} aria-hidden />}
          style={{ flex: "1 1 160px" }}
          value={inputText}
          onChange={(event) => {
            setInputText(event.currentTarget.value);
            setActive(0);
            virtualizer.scrollToOffset(0);
          }}
          onKeyDown={(event) => {
            // Searching must not submit the enclosing form.
            if (event.key === "Enter") event.preventDefault();
            if (event.key === "ArrowDown") {
              event.preventDefault();
              // Activate the first matching table, not its schema heading.
              setActive(
                Math.max(
                  0,
                  rows.findIndex((row) => row.table),
                ),
              );
              containerRef.current?.focus();
            }
          }}
        />
        <Text size="xs" c="dimmed" role="status">
          {text.matchCount(matches.length, datasets.length)}
        </Text>
        {renderActions?.(matches)}
      </Group>
      <div
        ref={containerRef}
        {...(rows.length > 0 ? { role: "listbox" } : { role: "group" })}
        aria-label={text.label}
        aria-multiselectable={(rows.length > 0 && multiple) || undefined}
        aria-describedby={`${id}keys`}
        aria-activedescendant={rows.length > 0 ? `${id}${active}` : undefined}
        tabIndex={0}
        className="tables-list"
        style={{ height: Math.min(10, Math.max(rows.length, 1)) * ROW_PX + 2 }}
        onKeyDown={onKeyDown}
      >
        <div role="presentation" style={{ height: virtualizer.getTotalSize(), position: "relative" }}>
          {virtualizer.getVirtualItems().map(({ index, start, key }) => {
            const row = rows[index];
            if (!row) return null;
            const selectedVia = selectedBy(row);
            return (
              <div
                key={key}
                id={`${id}${index}`}
                role="option"
                aria-selected={selectedVia !== undefined}
                aria-disabled={readOnly || (!multiple && !row.table) || undefined}
                aria-posinset={index + 1}
                aria-setsize={rows.length}
                data-active={index === active || undefined}
                data-schema={row.table ? undefined : true}
                className="tables-row"
                style={{ height: ROW_PX, transform: `translateY(${start}px)` }}
                onClick={() => {
                  setActive(index);
                  choose(index);
                }}
              >
                {(multiple || row.table) && (
                  <span
                    className="tables-box"
                    data-round={!multiple || undefined}
                    data-by={selectedVia}
                    aria-hidden
                  />
                )}
                <Line row={row} selectedVia={selectedVia} multiple={multiple} />
              </div>
            );
          })}
        </div>
      </div>
      <Text size="xs" c="dimmed" id={`${id}keys`}>
        {multiple ? text.keyboardHint : text.keyboardHintSingle}
      </Text>
    </div>
  );
}

/** A row: a table's name and size, or a schema's name and table count. */
function Line({
  row,
  selectedVia,
  multiple,
}: {
  row: Row;
  selectedVia: SelectedBy | undefined;
  multiple: boolean;
}) {
  if (!row.table) {
    return (
      <>
        <span className="tables-name">{multiple ? text.all(row.schema) : row.schema}</span>
        <span className="tables-more">{text.allHint(row.tables)}</span>
      </>
    );
  }
  const { name, rows, findings = [] } = row.table;
  const findingsText = findings.map((finding) => finding.text).join("; ");
  return (
    <>
      <span className="tables-name" title={name}>
        {name}
      </span>
      {findingsText !== "" && (
        <span className="tables-warning" title={findingsText}>
          <IconAlertTriangle size={14} role="img" aria-label={findingsText} />
        </span>
      )}
      <span className="tables-more">
        {selectedVia === "schema" ? text.bySchema : !rows ? "" : text.rows(rows)}
      </span>
    </>
  );
}
