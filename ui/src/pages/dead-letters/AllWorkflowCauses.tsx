import { Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { causesQuery } from "../../api/deadLetters";
import { Loaded } from "../../components/Loaded";
import { deadLetterText as strings } from "../../text/deadLetters";
import { Causes } from "./Causes";
import { unresponsiveNodes } from "./letters";
import { NoDeadLetters, UnresponsiveNodes } from "./NoDeadLetters";

/** Dead letter causes across all workflows. */
export function AllWorkflowCauses() {
  const query = useQuery(causesQuery());
  return (
    <Loaded query={query}>
      {(causes) => {
        const unresponsive = unresponsiveNodes(causes);
        return (
          <Stack gap="md">
            <UnresponsiveNodes nodes={unresponsive} />
            {causes.total === 0 ? (
              <NoDeadLetters isComplete={unresponsive.length === 0} />
            ) : (
              <>
                <Text fw={600} size="lg" role="status">
                  {strings.summary(causes.total, causes.groups)}
                </Text>
                <Causes causes={causes.groups} showWorkflow />
              </>
            )}
            {!causes.complete && <Text size="sm">{strings.incomplete}</Text>}
          </Stack>
        );
      }}
    </Loaded>
  );
}
