import { Button, Group } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { thenQuery } from "../../api/logs";
import { Empty } from "../../parts/Empty";
import { Loaded } from "../../parts/Loaded";
import { At } from "../../parts/Time";
import { logs as words } from "../../text/logs";
import { Lines } from "./Lines";
import type { LogSearch } from "./search";
import { holding } from "./tail";

const still = () => undefined;

/** The log lines from one minute in the past. */
export function Then({ search, at, onEnd }: { search: LogSearch; at: number; onEnd: () => void }) {
  const { level, workflow, text = "" } = search;
  const filter = { ...(level ? { level } : {}), ...(workflow === undefined ? {} : { workflow }) };
  const query = useQuery(thenQuery(filter, at));
  return (
    <>
      <Group gap="xs" mih={36} fz="sm">
        <Button size="xs" variant="light" onClick={onEnd}>
          {words.follow}
        </Button>
        <span role="status">
          {words.then} <At ms={at} />
        </span>
      </Group>
      <Loaded query={query}>
        {({ data }) => {
          const shown = holding(data, text);
          return shown.length === 0 ? (
            <Empty title={words.noneThen}>{words.noneThenHint}</Empty>
          ) : (
            <Lines lines={shown} follows={false} pause={still} resume={still} />
          );
        }}
      </Loaded>
    </>
  );
}
