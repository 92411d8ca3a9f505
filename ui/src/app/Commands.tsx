import "@mantine/spotlight/styles.css";

import { createSpotlight, Spotlight, type SpotlightActionGroupData } from "@mantine/spotlight";
import { useDebouncedValue } from "@mantine/hooks";
import { IconSearch, IconUser } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { useRouter } from "@tanstack/react-router";
import { useState } from "react";
import { globalSearchQuery } from "../api/globalSearch";
import { commandText } from "../text/commands";
import { text } from "../text/en";
import { PAGES } from "./pages";
import { useCan } from "./session";

const [store, spotlight] = createSpotlight();

/** Opens the command palette from any page. */
export const openCommands = spotlight.open;

/** The command palette: searches pages, workflows, sources and sinks. */
export function Commands() {
  const { history } = useRouter();
  const can = useCan();
  const [inputText, setInputText] = useState("");
  const [debounced] = useDebouncedValue(inputText.trim(), 150);
  const { data: results } = useQuery(globalSearchQuery(debounced));
  const groups: SpotlightActionGroupData[] = [
    {
      group: commandText.groups.pages,
      actions: [
        ...PAGES.filter((page) => can(page.operation)).map(({ to, label, icon: Icon }) => ({
          id: to,
          label,
          leftSection: <Icon size={18} stroke={1.6} aria-hidden />,
          onClick: () => history.push(to),
        })),
        {
          id: "/profile",
          label: text.nav.profile,
          leftSection: <IconUser size={18} stroke={1.6} aria-hidden />,
          onClick: () => history.push("/profile"),
        },
      ],
    },
    ...(["workflows", "sources", "sinks"] as const).map((kind) => ({
      group: commandText.groups[kind],
      actions: (results?.[kind] ?? []).map(({ id, name }) => ({
        id: `/${kind}/${id}`,
        label: name === undefined || name === id ? id : `${name} (${id})`,
        onClick: () => history.push(`/${kind}/${encodeURIComponent(id)}`),
      })),
    })),
  ].filter((group) => group.actions.length > 0);
  return (
    <Spotlight
      store={store}
      actions={groups}
      query={inputText}
      onQueryChange={setInputText}
      nothingFound={commandText.noResults}
      shortcut={null}
      scrollable
      maxHeight={420}
      searchProps={{
        leftSection: <IconSearch size={18} aria-hidden />,
        placeholder: commandText.placeholder,
        "aria-label": commandText.placeholder,
      }}
    />
  );
}
