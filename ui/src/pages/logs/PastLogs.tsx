import { Button, Group } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { logsAroundQuery } from "../../api/logs";
import { Empty } from "../../components/Empty";
import { Loaded } from "../../components/Loaded";
import { Timestamp } from "../../components/Time";
import { logs as strings } from "../../text/logs";
import { LogLines } from "./LogLines";
import type { LogSearch } from "./search";
import { linesContaining } from "./tail";

const noop = () => undefined;

/** The log lines from one minute in the past. */
export function PastLogs({ search, at, onEnd }: { search: LogSearch; at: number; onEnd: () => void }) {
  const { level, workflow, text = "" } = search;
  const filter = { ...(level ? { level } : {}), ...(workflow === undefined ? {} : { workflow }) };
  const query = useQuery(logsAroundQuery(filter, at));
  return (
    <>
      <Group gap="xs" mih={36} fz="sm">
        <Button size="xs" variant="light" onClick={onEnd}>
          {strings.resume}
        </Button>
        <span role="status">
          {strings.around} <Timestamp ms={at} />
        </span>
      </Group>
      <Loaded query={query}>
        {({ data }) => {
          const shown = linesContaining(data, text);
          return shown.length === 0 ? (
            <Empty title={strings.noneRetained}>{strings.noneRetainedHint}</Empty>
          ) : (
            <LogLines lines={shown} isFollowing={false} pause={noop} resume={noop} />
          );
        }}
      </Loaded>
    </>
  );
}
