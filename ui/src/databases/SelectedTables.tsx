import { ActionIcon, Badge, Button, Code, Group, Stack, Text } from "@mantine/core";
import { IconX } from "@tabler/icons-react";
import { useContext, useMemo, useState } from "react";
import type { Dataset } from "../api/discovery";
import { FormContext } from "../forms/Field";
import { childPointer } from "../format/jsonLocation";
import { ServerMessage } from "../components/ServerMessage";
import { databaseText } from "../text/databases";
import { Catalog, type TableSelection, type NamingRules } from "./tableSelection";
import { SampleRows } from "./SampleRows";

const text = databaseText.chosen;

/** Number of entries shown initially. */
const SHOWN = 12;

interface Props {
  readonly pointer: string;
  readonly chosen: TableSelection;
  readonly place: NamingRules;
  /** The server's tables, once listed. */
  readonly datasets: readonly Dataset[] | undefined;
  /** The configuration used for listing, if the server supports previews. */
  readonly asked: string | undefined;
  readonly readOnly: boolean;
  readonly onChange: (next: readonly string[]) => void;
}

/**
 * The configured tables as written, with a preview for those that exist and a warning for those that do not.
 */
export function SelectedTables({ pointer, chosen, place, datasets, asked, readOnly, onChange }: Props) {
  const { problems } = useContext(FormContext);
  const { entries } = chosen;
  const [isWhole, setWhole] = useState(false);
  const [open, setOpen] = useState<string>();
  const catalog = useMemo(() => datasets && new Catalog(datasets, place), [datasets, place]);
  // Sort problems first, so that they are not hidden.
  const order = useMemo(() => {
    const all = entries.map((entry, index) => ({
      entry,
      at: index,
      isMissing: catalog?.has(entry) === false,
    }));
    return [...all.filter((each) => each.isMissing), ...all.filter((each) => !each.isMissing)];
  }, [entries, catalog]);
  const shown = isWhole ? order : order.slice(0, SHOWN);
  return (
    <Stack gap={6}>
      <Text size="sm" fw={600} role="status">
        {entries.length === 0 ? text.none : text.title(entries.length)}
      </Text>
      {entries.length > 0 && (
        <Stack component="ul" gap={4} m={0} p={0} style={{ listStyle: "none" }}>
          {shown.map(({ entry, at, isMissing }) => {
            const table = catalog?.find(entry);
            const name = table && `${table.schema}.${table.name}`;
            const wrong = problems.find((problem) => problem.pointer === childPointer(pointer, at));
            return (
              <li key={`${at} ${entry}`} id={childPointer(pointer, at)} tabIndex={-1}>
                <Group gap="xs" wrap="nowrap">
                  <Code style={{ overflowWrap: "anywhere" }}>{entry}</Code>
                  {isMissing && (
                    <Badge color="yellow" variant="light" tt="none" style={{ flex: "none" }}>
                      {text.missing}
                    </Badge>
                  )}
                  <Group gap={4} wrap="nowrap" ml="auto">
                    {name !== undefined && asked !== undefined && (
                      <Button
                        size="compact-xs"
                        variant="subtle"
                        aria-label={text.sample(name)}
                        aria-expanded={open === name}
                        onClick={() => setOpen(open === name ? undefined : name)}
                      >
                        {text.sampleShort}
                      </Button>
                    )}
                    {!readOnly && (
                      <ActionIcon
                        variant="subtle"
                        color="gray"
                        size="sm"
                        aria-label={text.remove(entry)}
                        onClick={() => onChange(entries.toSpliced(at, 1))}
                      >
                        <IconX size={14} aria-hidden />
                      </ActionIcon>
                    )}
                  </Group>
                </Group>
                {wrong && (
                  <Text size="xs" c="red" role="alert">
                    <ServerMessage>{wrong.message}</ServerMessage>
                  </Text>
                )}
                {name !== undefined && open === name && asked !== undefined && (
                  <SampleRows asked={asked} name={name} />
                )}
              </li>
            );
          })}
        </Stack>
      )}
      {order.length > shown.length && (
        <Group>
          <Button size="compact-xs" variant="subtle" onClick={() => setWhole(true)}>
            {text.more(order.length - shown.length)}
          </Button>
        </Group>
      )}
    </Stack>
  );
}
