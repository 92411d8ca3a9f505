import { ActionIcon, Badge, Button, Code, Group, Stack, Text } from "@mantine/core";
import { IconX } from "@tabler/icons-react";
import { lazy, Suspense, useContext, useMemo, useState } from "react";
import type { Dataset } from "../api/discovery";
import { FormContext } from "../forms/Field";
import { childPointer } from "../format/jsonLocation";
import { Loading } from "../components/Loaded";
import { ServerMessage } from "../components/ServerMessage";
import { databaseText } from "../text/databases";
import { Catalog, type TableSelection, type NamingRules } from "./tableSelection";

const SampleRows = lazy(async () => ({ default: (await import("./SampleRows")).SampleRows }));

const text = databaseText.selected;

/** Number of entries shown initially. */
const MAX_SHOWN = 12;

interface Props {
  readonly pointer: string;
  readonly selection: TableSelection;
  readonly namingRules: NamingRules;
  /** The server's tables, once listed. */
  readonly datasets: readonly Dataset[] | undefined;
  /** The configuration used for listing, if the server supports previews. */
  readonly listedConfig: string | undefined;
  readonly readOnly: boolean;
  readonly onChange: (next: readonly string[]) => void;
}

/**
 * The configured tables as written, with a preview for those that exist and a warning for those that do not.
 */
export function SelectedTables({
  pointer,
  selection,
  namingRules,
  datasets,
  listedConfig,
  readOnly,
  onChange,
}: Props) {
  const { problems } = useContext(FormContext);
  const { entries } = selection;
  const [showAll, setShowAll] = useState(false);
  const [open, setOpen] = useState<string>();
  const catalog = useMemo(() => datasets && new Catalog(datasets, namingRules), [datasets, namingRules]);
  // Sort problems first, so that they are not hidden.
  const sorted = useMemo(() => {
    const all = entries.map((entry, index) => ({
      entry,
      index,
      isMissing: catalog?.has(entry) === false,
    }));
    return [...all.filter((item) => item.isMissing), ...all.filter((item) => !item.isMissing)];
  }, [entries, catalog]);
  const shown = showAll ? sorted : sorted.slice(0, MAX_SHOWN);
  return (
    <Stack gap={6}>
      <Text size="sm" fw={600} role="status">
        {entries.length === 0 ? text.none : text.title(entries.length)}
      </Text>
      {entries.length > 0 && (
        <Stack component="ul" gap={4} m={0} p={0} style={{ listStyle: "none" }}>
          {shown.map(({ entry, index, isMissing }) => {
            const table = catalog?.find(entry);
            const name = table && `${table.schema}.${table.name}`;
            const error = problems.find((problem) => problem.pointer === childPointer(pointer, index));
            return (
              <li key={`${index} ${entry}`} id={childPointer(pointer, index)} tabIndex={-1}>
                <Group gap="xs" wrap="nowrap">
                  <Code style={{ overflowWrap: "anywhere" }}>{entry}</Code>
                  {isMissing && (
                    <Badge color="yellow" variant="light" tt="none" style={{ flex: "none" }}>
                      {text.missing}
                    </Badge>
                  )}
                  <Group gap={4} wrap="nowrap" ml="auto">
                    {name !== undefined && listedConfig !== undefined && (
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
                        onClick={() => onChange(entries.toSpliced(index, 1))}
                      >
                        <IconX size={14} aria-hidden />
                      </ActionIcon>
                    )}
                  </Group>
                </Group>
                {error && (
                  <Text size="xs" c="red" role="alert">
                    <ServerMessage>{error.message}</ServerMessage>
                  </Text>
                )}
                {name !== undefined && open === name && listedConfig !== undefined && (
                  <Suspense fallback={<Loading />}>
                    <SampleRows config={listedConfig} name={name} />
                  </Suspense>
                )}
              </li>
            );
          })}
        </Stack>
      )}
      {sorted.length > shown.length && (
        <Group>
          <Button size="compact-xs" variant="subtle" onClick={() => setShowAll(true)}>
            {text.more(sorted.length - shown.length)}
          </Button>
        </Group>
      )}
    </Stack>
  );
}
