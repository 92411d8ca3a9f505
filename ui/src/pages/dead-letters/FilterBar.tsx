import { Button, Group, Select, Switch, Text, TextInput } from "@mantine/core";
import { useDebouncedCallback } from "@mantine/hooks";
import { useState } from "react";
import type { Causes, LetterFilter } from "../../api/deadLetters";
import { without } from "../../app/searchParams";
import { useNameOf } from "../../app/names";
import { useCan } from "../../app/session";
import { grouped } from "../../format/numbers";
import { deadLetters as strings } from "../../text/deadLetters";
import { text } from "../../text/en";
import type { Go } from "./DeadLettersPage";

const NAMES = ["origin", "kind", "node"] as const;

interface Props {
  /** The workflow's dead letter causes, used for filter options. */
  causes: Causes | undefined;
  filter: LetterFilter;
  total: number | undefined;
  go: Go;
}

/** The server-side filters for the list. */
export function FilterBar({ causes, filter, total, go }: Props) {
  const groups = causes?.groups ?? [];
  const nameOf = useNameOf();
  const sinks = new Set(groups.flatMap(({ origin }) => (origin.at === "sink" ? [origin.id] : [])));
  const choices = {
    origin: groups.map((cause) => cause.origin.id),
    kind: groups.map((cause) => cause.kind),
    node: causes?.nodes.map((node) => node.node) ?? [],
  };
  const isNarrow = Object.keys(filter).length > 0;
  // Searching message contents requires permission to view them.
  const can = useCan()("getDeadLetter");
  const [typed, setTyped] = useState(filter.contains ?? "");
  const find = useDebouncedCallback((contains: string) => {
    go((before) => {
      const rest = without(before, "contains", "from");
      return contains === "" ? rest : { ...rest, contains };
    });
  }, 300);
  const set = (name: (typeof NAMES)[number], value: string | null) =>
    go((before) => {
      // Reasons depend on the origin and type.
      const rest = without(before, name, "from", "reason");
      return value === null ? rest : { ...rest, [name]: value };
    });
  return (
    <Group gap="sm" align="flex-end" role="search" aria-label={strings.filter}>
      {NAMES.map((name) => {
        const chosen = filter[name] ?? null;
        const options = [...choices[name], ...(chosen === null ? [] : [chosen])].filter(Boolean);
        return (
          <Select
            key={name}
            label={strings.by[name]}
            placeholder={strings.any}
            data={[...new Set(options)].sort().map((each) => ({
              value: each,
              label: name === "origin" && sinks.has(each) ? nameOf("sink", each) : each,
            }))}
            value={chosen}
            onChange={(value) => set(name, value)}
            clearable
            searchable
            size="xs"
            w={{ base: "calc(50% - 6px)", xs: 170 }}
            nothingFoundMessage={strings.noMatch}
          />
        );
      })}
      {can && (
        <TextInput
          label={strings.by.contains}
          size="xs"
          w={{ base: "calc(50% - 6px)", xs: 200 }}
          value={typed}
          onChange={(event) => {
            setTyped(event.currentTarget.value);
            find(event.currentTarget.value);
          }}
        />
      )}
      <Switch
        label={strings.closed}
        checked={filter.closed === true}
        mb={6}
        onChange={(event) => {
          const closed = event.currentTarget.checked;
          go((before) => {
            const rest = without(before, "closed", "from");
            return closed ? { ...rest, closed } : rest;
          });
        }}
      />
      {isNarrow && (
        <Button
          variant="subtle"
          size="xs"
          onClick={() => {
            setTyped("");
            go(({ workflow }) => (workflow === undefined ? {} : { workflow }));
          }}
        >
          {text.state.clear}
        </Button>
      )}
      <Text size="sm" mb={4} ml="auto" role="status">
        {strings.matching(grouped(total))}
      </Text>
    </Group>
  );
}
