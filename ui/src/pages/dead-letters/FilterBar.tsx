import { Button, Group, Select, Switch, Text, TextInput } from "@mantine/core";
import { useDebouncedCallback } from "@mantine/hooks";
import { useState } from "react";
import type { Causes, DeadLetterFilter } from "../../api/deadLetters";
import { without } from "../../app/searchParams";
import { useNameOf } from "../../app/names";
import { useCan } from "../../app/session";
import { grouped } from "../../format/numbers";
import { deadLetterText as strings } from "../../text/deadLetters";
import { text } from "../../text/en";
import type { UpdateSearch } from "./DeadLettersPage";

const NAMES = ["origin", "kind", "node"] as const;

interface Props {
  /** The workflow's dead letter causes, used for filter options. */
  causes: Causes | undefined;
  filter: DeadLetterFilter;
  total: number | undefined;
  updateSearch: UpdateSearch;
}

/** The server-side filters for the list. */
export function FilterBar({ causes, filter, total, updateSearch }: Props) {
  const groups = causes?.groups ?? [];
  const nameOf = useNameOf();
  const sinks = new Set(groups.flatMap(({ origin }) => (origin.at === "sink" ? [origin.id] : [])));
  const choices = {
    origin: groups.map((cause) => cause.origin.id),
    kind: groups.map((cause) => cause.kind),
    node: causes?.nodes.map((node) => node.node) ?? [],
  };
  const isFiltered = Object.keys(filter).length > 0;
  // Searching message contents requires permission to view them.
  const can = useCan()("getDeadLetter");
  const [inputText, setInputText] = useState(filter.contains ?? "");
  const find = useDebouncedCallback((contains: string) => {
    updateSearch((before) => {
      const rest = without(before, "contains", "from");
      return contains === "" ? rest : { ...rest, contains };
    });
  }, 300);
  const set = (name: (typeof NAMES)[number], value: string | null) =>
    updateSearch((before) => {
      // Reasons depend on the origin and type.
      const rest = without(before, name, "from", "reason");
      return value === null ? rest : { ...rest, [name]: value };
    });
  return (
    <Group gap="sm" align="flex-end" role="search" aria-label={strings.filter}>
      {NAMES.map((name) => {
        const selected = filter[name] ?? null;
        const options = [...choices[name], ...(selected === null ? [] : [selected])].filter(Boolean);
        return (
          <Select
            key={name}
            label={strings.filterBy[name]}
            placeholder={strings.any}
            data={[...new Set(options)].sort().map((item) => ({
              value: item,
              label: name === "origin" && sinks.has(item) ? nameOf("sink", item) : item,
            }))}
            value={selected}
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
          label={strings.filterBy.contains}
          size="xs"
          w={{ base: "calc(50% - 6px)", xs: 200 }}
          value={inputText}
          onChange={(event) => {
            setInputText(event.currentTarget.value);
            find(event.currentTarget.value);
          }}
        />
      )}
      <Switch
        label={strings.includeClosed}
        checked={filter.closed === true}
        mb={6}
        onChange={(event) => {
          const closed = event.currentTarget.checked;
          updateSearch((before) => {
            const rest = without(before, "closed", "from");
            return closed ? { ...rest, closed } : rest;
          });
        }}
      />
      {isFiltered && (
        <Button
          variant="subtle"
          size="xs"
          onClick={() => {
            setInputText("");
            updateSearch(({ workflow }) => (workflow === undefined ? {} : { workflow }));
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
