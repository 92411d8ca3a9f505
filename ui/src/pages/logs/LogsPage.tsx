import { Alert, Button, Group, Select, TextInput } from "@mantine/core";
import { IconPlugConnectedX } from "@tabler/icons-react";
import { useDebouncedCallback } from "@mantine/hooks";
import { useQuery } from "@tanstack/react-query";
import { useNavigate, useSearch } from "@tanstack/react-router";
import { useState } from "react";
import { LEVELS } from "../../api/logs";
import { workflowsQuery } from "../../api/queries";
import { without } from "../../app/searchParams";
import { useNow } from "../../app/clock";
import { grouped } from "../../format/numbers";
import { span } from "../../format/time";
import { Empty } from "../../components/Empty";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Loading } from "../../components/Loaded";
import { Page } from "../../components/Page";
import { logs as strings } from "../../text/logs";
import { text } from "../../text/en";
import { LogLines } from "./LogLines";
import type { LogSearch } from "./search";
import { linesContaining } from "./tail";
import { PastLogs } from "./PastLogs";
import { useTail } from "./useTail";

type Go = (change: (before: LogSearch) => LogSearch) => void;

/** This node's live log. */
export function LogsPage() {
  const search = useSearch({ from: "/inside/logs" });
  const navigate = useNavigate();
  const go: Go = (change) => void navigate({ to: "/logs", search: change, replace: true });
  return (
    <Page title={strings.title}>
      <Filter search={search} go={go} />
      {search.at === undefined ? (
        <Tailed key={`${search.level ?? ""} ${search.workflow ?? ""}`} search={search} go={go} />
      ) : (
        <PastLogs search={search} at={search.at} onEnd={() => go((before) => without(before, "at"))} />
      )}
    </Page>
  );
}

function Filter({ search, go }: { search: LogSearch; go: Go }) {
  const [searchText, setSearchText] = useState("");
  const { data: list } = useQuery(workflowsQuery({ limit: 200 }));
  const ids = new Set(list?.data.map((workflow) => workflow.id));
  if (search.workflow !== undefined) ids.add(search.workflow);
  if (searchText !== "") ids.add(searchText);
  const [typed, setTyped] = useState(search.text ?? "");
  const find = useDebouncedCallback((value: string) => {
    go((before) => {
      const rest = without(before, "text");
      return value === "" ? rest : { ...rest, text: value };
    });
  }, 200);
  const isNarrow = Object.keys(search).length > 0;
  return (
    <Group gap="sm" align="flex-end" role="search" aria-label={strings.filter}>
      <Select
        label={strings.level}
        w={{ base: "calc(50% - 6px)", xs: 150 }}
        data={LEVELS.map((level) => ({ value: level, label: strings.atLeast[level] }))}
        value={search.level ?? "debug"}
        allowDeselect={false}
        onChange={(value) => {
          const level = LEVELS.find((each) => each === value);
          go((before) => {
            const rest = without(before, "level");
            return level === undefined || level === "debug" ? rest : { ...rest, level };
          });
        }}
      />
      <Select
        label={strings.workflow}
        placeholder={strings.any}
        w={{ base: "calc(50% - 6px)", xs: 220 }}
        data={[...ids].sort()}
        value={search.workflow ?? null}
        searchable
        clearable
        onSearchChange={setSearchText}
        onChange={(workflow) =>
          go((before) => {
            const rest = without(before, "workflow");
            return workflow === null ? rest : { ...rest, workflow };
          })
        }
      />
      <TextInput
        label={strings.text}
        w={{ base: "100%", xs: 240 }}
        value={typed}
        onChange={(event) => {
          setTyped(event.currentTarget.value);
          find(event.currentTarget.value.trim());
        }}
      />
      {isNarrow && (
        <Button
          variant="subtle"
          onClick={() => {
            setTyped("");
            go(() => ({}));
          }}
        >
          {text.state.clear}
        </Button>
      )}
    </Group>
  );
}

function Tailed({ search, go }: { search: LogSearch; go: Go }) {
  const { tail, isLoaded, error, lostAtMs, pause, resume, reload } = useTail(search);
  const shown = linesContaining(tail.lines, search.text ?? "");
  const newLineCount = linesContaining(tail.waiting, search.text ?? "").length;
  return (
    <>
      {error != null && <ErrorAlert error={error} retry={reload} />}
      {lostAtMs !== undefined && <Lost sinceMs={lostAtMs} />}
      {tail.restarted && (
        <Alert color="blue" p="xs">
          {strings.restarted}
        </Alert>
      )}
      <Group gap="xs" mih={36} fz="sm">
        <Button variant={tail.follows ? "light" : "filled"} size="xs" onClick={tail.follows ? pause : resume}>
          {tail.follows
            ? strings.pause
            : newLineCount > 0
              ? strings.fresh(grouped(newLineCount))
              : strings.follow}
        </Button>
        <span role="status">{tail.follows ? strings.following : strings.still}</span>
        {tail.missed > 0 && (
          <Group gap="xs" role="status" data-testid="missed">
            {strings.missed(grouped(tail.missed))}
            <Button variant="subtle" size="xs" onClick={reload}>
              {strings.reload}
            </Button>
          </Group>
        )}
        <span style={{ marginInlineStart: "auto" }}>
          {strings.count(grouped(shown.length), grouped(tail.lines.length), search.text !== undefined)}
        </span>
      </Group>
      {!isLoaded && tail.lines.length === 0 ? (
        error == null && <Loading />
      ) : shown.length === 0 ? (
        <None search={search} held={tail.lines.length} go={go} />
      ) : (
        <LogLines lines={shown} follows={tail.follows} pause={pause} resume={resume} />
      )}
    </>
  );
}

function Lost({ sinceMs }: { sinceMs: number }) {
  const now = useNow();
  return (
    <Alert color="yellow" icon={<IconPlugConnectedX />} p="xs" role="status">
      {strings.lost(span(now - sinceMs))}
    </Alert>
  );
}

function None({ search, held, go }: { search: LogSearch; held: number; go: Go }) {
  if (search.text !== undefined && held > 0)
    return (
      <Empty
        title={text.state.noneMatches(strings.lines(grouped(held)))}
        action={
          <Button variant="light" onClick={() => go((before) => without(before, "text"))}>
            {text.state.clear}
          </Button>
        }
      >
        {strings.noneHint}
      </Empty>
    );
  const isNarrow = search.level !== undefined || search.workflow !== undefined;
  return <Empty title={isNarrow ? strings.noneFits : strings.none}>{strings.noneYet}</Empty>;
}
