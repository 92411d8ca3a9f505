import { Group, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { draftsQuery } from "../../api/drafts";
import { useCan } from "../../app/session";
import { LinkAnchor } from "../../components/LinkAnchor";
import { Ago } from "../../components/Time";
import { workflowText } from "../../text/workflows";

const text = workflowText.drafts;

/** The current user's never-published drafts, which others cannot see. */
export function UnpublishedDrafts() {
  const can = useCan()("listDrafts");
  const { data: drafts = [] } = useQuery({ ...draftsQuery, enabled: can });
  const unpublished = drafts.filter((draft) => draft.base_version == null);
  if (unpublished.length === 0) return null;
  return (
    <Group gap="xs" component="section" aria-label={text.title} data-testid="begun">
      <Text size="sm" fw={600}>
        {text.title}:
      </Text>
      {unpublished.map(({ workflow, changed_ms }) => (
        <Text key={workflow} size="sm">
          <LinkAnchor to="/workflows/$id/edit" params={{ id: workflow }}>
            {workflow}
          </LinkAnchor>{" "}
          <Text span size="xs" c="dimmed">
            <Ago ms={changed_ms} />
          </Text>
        </Text>
      ))}
    </Group>
  );
}
