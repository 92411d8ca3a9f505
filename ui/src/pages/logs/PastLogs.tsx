import { Button, Group } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { logsAroundQuery } from "../../api/logs";
import { Empty } from "../../components/Empty";
import { Loaded } from "../../components/Loaded";
import { At } from "../../components/Time";
import { logs as strings } from "../../text/logs";
import { LogLines } from "./LogLines";
import type { LogSearch } from "./search";
import { linesContaining } from "./tail";

const still = () => undefined;

/** The log lines from one minute in the past. */
export function PastLogs({ search, at, onEnd }: { search: LogSearch; at: number; onEnd: () => void }) {
  const { level, workflow, text = "" } = search;
  const filter = { ...(level ? { level } : {}), ...(workflow === undefined ? {} : { workflow }) };
  const query = useQuery(logsAroundQuery(filter, at));
  return (
    <>
      <Group gap="xs" mih={36} fz="sm">
        <Button size="xs" variant="light" onClick={onEnd}>
          {strings.follow}
        </Button>
        <span role="status">
          {strings.then} <At ms={at} />
        </span>
      </Group>
      <Loaded query={query}>
        {({ data }) => {
          const shown = linesContaining(data, text);
          return shown.length === 0 ? (
            <Empty title={strings.noneThen}>{strings.noneThenHint}</Empty>
          ) : (
            <LogLines lines={shown} follows={false} pause={still} resume={still} />
          );
        }}
      </Loaded>
    </>
  );
}
