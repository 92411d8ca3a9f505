import { List, Stack } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { causesQuery } from "../../api/deadLetters";
import { useNameOf } from "../../app/names";
import { count } from "../../format/numbers";
import { LinkAnchor } from "../../components/LinkAnchor";
import { ServerMessage } from "../../components/ServerMessage";
import { Ago } from "../../components/Time";
import { liveText } from "../../text/live";
import { byCount, filterOfCause } from "../dead-letters/letters";

const text = liveText.causes;

/** Maximum causes shown. The dead letters page lists all of them. */
const MAX_SHOWN = 3;

/** Polling interval. */
const POLL_INTERVAL_MS = 30_000;

/** A workflow's dead letter causes, each linked to its dead letters. */
export function DeadLetterSummary({ workflow, deadLetters }: { workflow: string; deadLetters: number }) {
  const { data } = useQuery({ ...causesQuery(workflow), refetchInterval: POLL_INTERVAL_MS });
  const nameOf = useNameOf();
  return (
    <Stack gap={4} data-testid="undelivered">
      <LinkAnchor
        size="sm"
        fw={600}
        c="var(--mantine-color-red-text)"
        to="/dead-letters"
        search={{ workflow }}
      >
        {text.deadLetters(deadLetters)}
      </LinkAnchor>
      {data && data.groups.length > 0 && (
        <List size="sm" spacing={4} listStyleType="none" aria-label={text.deadLetterCauses}>
          {byCount(data.groups)
            .slice(0, MAX_SHOWN)
            .map((cause) => (
              <List.Item
                key={JSON.stringify([cause.origin, cause.kind, cause.reason])}
                style={{ overflowWrap: "anywhere" }}
                styles={{ itemWrapper: { display: "block" }, itemLabel: { display: "block" } }}
              >
                <LinkAnchor
                  inherit
                  underline="always"
                  to="/dead-letters"
                  search={{ workflow, ...filterOfCause(cause) }}
                >
                  {text.deadLettersAt(
                    count(cause.count),
                    cause.origin.at,
                    nameOf(cause.origin.at, cause.origin.id),
                  )}
                </LinkAnchor>
                {`, ${text.deadLettersSince} `}
                <Ago ms={cause.first_ms} />
                {": "}
                <ServerMessage>{cause.example || text.noReason}</ServerMessage>
              </List.Item>
            ))}
        </List>
      )}
    </Stack>
  );
}
