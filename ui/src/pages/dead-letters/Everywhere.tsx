import { Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { causesQuery } from "../../api/deadLetters";
import { Loaded } from "../../parts/Loaded";
import { deadLetters as words } from "../../text/deadLetters";
import { Causes } from "./Causes";
import { silent } from "./letters";
import { Nothing, Silent } from "./Nothing";

/** Dead letter causes across all workflows. */
export function Everywhere() {
  const query = useQuery(causesQuery());
  return (
    <Loaded query={query}>
      {(found) => {
        const away = silent(found);
        return (
          <Stack gap="md">
            <Silent nodes={away} />
            {found.total === 0 ? (
              <Nothing known={away.length === 0} />
            ) : (
              <>
                <Text fw={600} size="lg" role="status">
                  {words.sum(found.total, found.groups)}
                </Text>
                <Causes causes={found.groups} ofMany />
              </>
            )}
            {!found.complete && <Text size="sm">{words.incomplete}</Text>}
          </Stack>
        );
      }}
    </Loaded>
  );
}
