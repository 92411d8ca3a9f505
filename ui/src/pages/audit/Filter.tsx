import { Button, Group, TextInput } from "@mantine/core";
import { useState } from "react";
import { useZone } from "../../app/clock";
import { parseTime } from "../../format/parseTime";
import { absolute, type Zone } from "../../format/time";
import { audit as strings } from "../../text/audit";
import { text } from "../../text/en";
import { timeText } from "../../text/units";
import type { AuditSearch } from "./search";

const TEXTS = ["user", "action", "kind", "id"] as const;
const TIMES = ["from", "until"] as const;

type Name = (typeof TEXTS)[number] | (typeof TIMES)[number];

function draft(search: AuditSearch, zone: Zone): Record<Name, string> {
  const time = (ms: number | undefined) => (ms === undefined ? "" : absolute(ms, zone));
  const { user = "", action = "", kind = "", id = "", from, until } = search;
  return { user, action, kind, id, from: time(from), until: time(until) };
}

/** Audit log filters. They take effect on Apply, so that partial names are not queried. */
export function Filter({ search, go }: { search: AuditSearch; go: (search: AuditSearch) => void }) {
  const zone = useZone((state) => state.zone);
  const [typed, setTyped] = useState(() => draft(search, zone));
  const [wrong, setWrong] = useState<readonly Name[]>([]);
  const apply = () => {
    const next: Partial<Record<Name, string | number>> = {};
    const invalid: Name[] = [];
    for (const name of TEXTS) if (typed[name].trim() !== "") next[name] = typed[name].trim();
    for (const name of TIMES) {
      if (typed[name].trim() === "") continue;
      const ms = parseTime(typed[name], zone);
      if (ms === undefined) invalid.push(name);
      else next[name] = ms;
    }
    setWrong(invalid);
    if (invalid.length === 0) go(next as AuditSearch);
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
      <Group gap="sm" align={wrong.length > 0 ? "flex-start" : "flex-end"}>
        {[...TEXTS, ...TIMES].map((name) => {
          const isTime = name === "from" || name === "until";
          return (
            <TextInput
              key={name}
              label={isTime ? timeText[name] : strings[name]}
              title={isTime ? timeText.hint : strings.exact}
              placeholder={isTime ? timeText.shape : undefined}
              value={typed[name]}
              w={{ base: "calc(50% - 6px)", xs: isTime ? 190 : 140 }}
              maxLength={200}
              error={wrong.includes(name) ? timeText.wrong : undefined}
              onChange={(event) => {
                const { value } = event.currentTarget;
                setTyped((before) => ({ ...before, [name]: value }));
              }}
            />
          );
        })}
        <Group gap="xs">
          <Button type="submit">{strings.apply}</Button>
          {Object.keys(search).length > 0 && (
            <Button variant="subtle" onClick={() => go({})}>
              {text.state.clear}
            </Button>
          )}
        </Group>
      </Group>
    </form>
  );
}
