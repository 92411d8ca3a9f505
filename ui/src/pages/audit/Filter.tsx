import { Button, Group, TextInput } from "@mantine/core";
import { useState } from "react";
import { useZone } from "../../app/clock";
import { parseTime } from "../../format/parseTime";
import { absolute, type Zone } from "../../format/time";
import { audit as strings } from "../../text/audit";
import { text } from "../../text/en";
import { timeText } from "../../text/units";
import type { AuditSearch } from "./search";

const TEXT_FIELDS = ["user", "action", "kind", "id"] as const;
const TIME_FIELDS = ["from", "until"] as const;

type Name = (typeof TEXT_FIELDS)[number] | (typeof TIME_FIELDS)[number];

function draft(search: AuditSearch, zone: Zone): Record<Name, string> {
  const time = (ms: number | undefined) => (ms === undefined ? "" : absolute(ms, zone));
  const { user = "", action = "", kind = "", id = "", from, until } = search;
  return { user, action, kind, id, from: time(from), until: time(until) };
}

/** Audit log filters. They take effect on Apply, so that partial names are not queried. */
export function Filter({
  search,
  updateSearch,
}: {
  search: AuditSearch;
  updateSearch: (search: AuditSearch) => void;
}) {
  const zone = useZone((state) => state.zone);
  const [inputText, setInputText] = useState(() => draft(search, zone));
  const [invalidFields, setInvalidFields] = useState<readonly Name[]>([]);
  const apply = () => {
    const next: Partial<Record<Name, string | number>> = {};
    const invalid: Name[] = [];
    for (const name of TEXT_FIELDS) if (inputText[name].trim() !== "") next[name] = inputText[name].trim();
    for (const name of TIME_FIELDS) {
      if (inputText[name].trim() === "") continue;
      const ms = parseTime(inputText[name], zone);
      if (ms === undefined) invalid.push(name);
      else next[name] = ms;
    }
    setInvalidFields(invalid);
    if (invalid.length === 0) updateSearch(next as AuditSearch);
  };
  return (
    <form
      role="search"
      aria-label={strings.filter}
      onSubmit={(event) => {
        event.preventDefault();
        apply();
      }}
    >
      <Group gap="sm" align={invalidFields.length > 0 ? "flex-start" : "flex-end"}>
        {[...TEXT_FIELDS, ...TIME_FIELDS].map((name) => {
          const isTime = name === "from" || name === "until";
          return (
            <TextInput
              key={name}
              label={isTime ? timeText[name] : strings[name]}
              title={isTime ? timeText.hint : strings.exact}
              placeholder={isTime ? timeText.placeholder : undefined}
              value={inputText[name]}
              w={{ base: "calc(50% - 6px)", xs: isTime ? 190 : 140 }}
              maxLength={200}
              error={invalidFields.includes(name) ? timeText.invalid : undefined}
              onChange={(event) => {
                const { value } = event.currentTarget;
                setInputText((before) => ({ ...before, [name]: value }));
              }}
            />
          );
        })}
        <Group gap="xs">
          <Button type="submit">{strings.apply}</Button>
          {Object.keys(search).length > 0 && (
            <Button variant="subtle" onClick={() => updateSearch({})}>
              {text.state.clear}
            </Button>
          )}
        </Group>
      </Group>
    </form>
  );
}
