import { Button, Text } from "@mantine/core";
import { useState } from "react";
import type { AuditEntry } from "../../api/audit";
import { LinkAnchor } from "../../components/LinkAnchor";
import { StackTable, type Column } from "../../components/StackTable";
import { Timestamp } from "../../components/Time";
import { audit as strings } from "../../text/audit";
import { detailsOf } from "./changes";
import { DetailsView } from "./DetailsView";

const keyOf = (entry: AuditEntry) => String(entry.sequence);

/** Audit log entries with expandable details. Clicking a user, action or resource filters by it. */
export function Entries({ entries }: { entries: readonly AuditEntry[] }) {
  const [opened, setOpened] = useState<ReadonlySet<string>>(new Set());
  const toggle = (key: string) => {
    const next = new Set(opened);
    if (!next.delete(key)) next.add(key);
    setOpened(next);
  };
  const columns: Column<AuditEntry>[] = [
    {
      key: "what",
      label: strings.actionColumn,
      cell: (entry) => (
        <LinkAnchor
          to="/audit"
          search={(before) => ({ ...before, action: entry.action })}
          size="sm"
          fw={600}
          c="inherit"
        >
          {entry.action}
        </LinkAnchor>
      ),
    },
    {
      key: "on",
      label: strings.resource,
      hideLabel: true,
      cell: (entry) => (
        <Text span size="sm" style={{ overflowWrap: "anywhere" }}>
          <Text span size="sm" c="dimmed">
            {entry.entity_kind}
          </Text>{" "}
          <LinkAnchor
            to="/audit"
            search={(before) => ({ ...before, kind: entry.entity_kind, id: entry.entity_id })}
            inherit
            underline="always"
          >
            {entry.entity_id}
          </LinkAnchor>
        </Text>
      ),
    },
    {
      key: "who",
      label: strings.userColumn,
      hideLabel: true,
      cell: (entry) =>
        entry.user === "" ? (
          <Text span size="sm" c="dimmed">
            {strings.systemUser}
          </Text>
        ) : (
          <LinkAnchor
            to="/audit"
            search={(before) => ({ ...before, user: entry.user })}
            size="sm"
            c="inherit"
          >
            {entry.user}
          </LinkAnchor>
        ),
    },
    {
      key: "where",
      label: strings.ipAddress,
      hideLabel: true,
      cell: (entry) => (
        <Text span size="sm" c="dimmed">
          {detailsOf(entry.details).address ?? ""}
        </Text>
      ),
    },
    {
      key: "time",
      label: strings.time,
      hideLabel: true,
      width: 220,
      cell: (entry) => <Timestamp ms={entry.at} />,
    },
    {
      key: "details",
      label: strings.details,
      hideHeader: true,
      alignEnd: true,
      width: 90,
      cell: (entry) => <DetailsToggle entry={entry} open={opened.has(keyOf(entry))} onClick={toggle} />,
    },
  ];
  return (
    <StackTable
      label={strings.title}
      rows={entries}
      columns={columns}
      rowKey={keyOf}
      renderExpanded={(entry) =>
        opened.has(keyOf(entry)) && <DetailsView details={detailsOf(entry.details)} />
      }
    />
  );
}

/** Expands an entry's details, if it has any. */
function DetailsToggle(props: { entry: AuditEntry; open: boolean; onClick: (key: string) => void }) {
  const { entry, open, onClick } = props;
  const { hasBefore, hasAfter, others } = detailsOf(entry.details);
  if (!hasBefore && !hasAfter && others.length === 0) return null;
  return (
    <Button
      size="compact-xs"
      variant="default"
      aria-expanded={open}
      aria-label={`${open ? strings.hide : strings.details}: ${entry.action} ${entry.entity_id}`}
      onClick={() => onClick(keyOf(entry))}
    >
      {open ? strings.hide : strings.details}
    </Button>
  );
}
