import { Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { causesQuery } from "../../api/deadLetters";
import { Loaded } from "../../components/Loaded";
import { deadLetters as strings } from "../../text/deadLetters";
import { Causes } from "./Causes";
import { unresponsiveNodes } from "./letters";
import { NoDeadLetters, UnresponsiveNodes } from "./NoDeadLetters";

/** Dead letter causes across all workflows. */
export function AllWorkflowCauses() {
  const query = useQuery(causesQuery());
  return (
    <Loaded query={query}>
      {(found) => {
        const unresponsive = unresponsiveNodes(found);
        return (
          <Stack gap="md">
            <UnresponsiveNodes nodes={unresponsive} />
            {found.total === 0 ? (
              <NoDeadLetters known={unresponsive.length === 0} />
            ) : (
              <>
                <Text fw={600} size="lg" role="status">
                  {strings.sum(found.total, found.groups)}
                </Text>
                <Causes causes={found.groups} ofMany />
              </>
            )}
            {!found.complete && <Text size="sm">{strings.incomplete}</Text>}
          </Stack>
        );
      }}
    </Loaded>
  );
}
