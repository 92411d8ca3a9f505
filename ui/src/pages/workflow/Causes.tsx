import { Button, Group, List, Text } from "@mantine/core";
import { useNow } from "../../app/clock";
import { useNameOf } from "../../app/names";
import { ago } from "../../format/time";
import { CodeLink } from "../../components/CodeLink";
import { LinkAnchor } from "../../components/LinkAnchor";
import { ServerMessage } from "../../components/ServerMessage";
import { withErrorKind, type BlockingError } from "../../status/causes";
import { liveText } from "../../text/live";

const text = liveText.causes;

/**
 * A workflow's current errors, with timing, counts and links. A single error's text is already in the
 * headline.
 */
export function Causes({
  causes,
  onShow,
}: {
  causes: readonly BlockingError[];
  onShow: ((cause: BlockingError) => void) | undefined;
}) {
  const nameOf = useNameOf();
  if (causes.length === 0) return null;
  return (
    <List size="sm" spacing="xs" listStyleType="none" aria-label={text.title} data-testid="causes">
      {causes.map((cause) => (
        <List.Item
          key={`${cause.at} ${cause.id}`}
          styles={{ itemWrapper: { display: "block" }, itemLabel: { display: "block" } }}
        >
          {causes.length > 1 && (
            <Text size="sm" style={{ overflowWrap: "anywhere" }}>
              <b>
                {text.location[cause.at]} {nameOf(cause.at, cause.id)}
              </b>
              {": "}
              <ServerMessage>{withErrorKind(cause.reason, cause.errorKind)}</ServerMessage>
            </Text>
          )}
          <Group gap="sm">
            <When cause={cause} />
            {cause.code !== undefined && <CodeLink code={cause.code}>{text.code(cause.code)}</CodeLink>}
            {cause.at !== "workflow" && (
              <>
                {onShow && (
                  <Button size="compact-xs" variant="default" onClick={() => onShow(cause)}>
                    {text.show}
                  </Button>
                )}
                <LinkAnchor size="sm" to={`/${cause.at}s/$id`} params={{ id: cause.id }}>
                  {text.settings}
                </LinkAnchor>
              </>
            )}
          </Group>
        </List.Item>
      ))}
    </List>
  );
}

function When({ cause: { sinceMs, latestMs, failures } }: { cause: BlockingError }) {
  const now = useNow();
  const parts = [
    sinceMs === undefined ? "" : `${text.firstSeen} ${ago(sinceMs, now)}`,
    latestMs === undefined || latestMs === sinceMs ? "" : `${text.lastSeen} ${ago(latestMs, now)}`,
    failures === undefined ? "" : text.failures(failures),
  ];
  return (
    <Text size="sm" c="dimmed">
      {parts.filter(Boolean).join(", ")}
    </Text>
  );
}
