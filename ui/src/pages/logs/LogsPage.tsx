import { Alert, Button, Group, Select, TextInput } from "@mantine/core";
import { IconPlugConnectedX } from "@tabler/icons-react";
import { useDebouncedCallback } from "@mantine/hooks";
import { useQuery } from "@tanstack/react-query";
import { useNavigate, useSearch } from "@tanstack/react-router";
import { useState } from "react";
import { LEVELS } from "../../api/logs";
import { workflowsQuery } from "../../api/queries";
import { useNameOf } from "../../app/names";
import { without } from "../../app/searchParams";
import { useNow } from "../../app/clock";
import { grouped } from "../../format/numbers";
import { formatDuration } from "../../format/time";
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

type UpdateSearch = (change: (before: LogSearch) => LogSearch) => void;

/** This node's live log. */
export function LogsPage() {
  const search = useSearch({ from: "/inside/logs" });
  const navigate = useNavigate();
  const updateSearch: UpdateSearch = (change) =>
    void navigate({ to: "/logs", search: change, replace: true });
  return (
    <Page title={strings.title}>
      <Filter search={search} updateSearch={updateSearch} />
      {search.at === undefined ? (
        <LiveTail
          key={`${search.level ?? ""} ${search.workflow ?? ""}`}
          search={search}
          updateSearch={updateSearch}
        />
      ) : (
        <PastLogs
          search={search}
          at={search.at}
          onEnd={() => updateSearch((before) => without(before, "at"))}
        />
      )}
    </Page>
  );
}

function Filter({ search, updateSearch }: { search: LogSearch; updateSearch: UpdateSearch }) {
  const [searchText, setSearchText] = useState("");
  const { data: list } = useQuery(workflowsQuery({ limit: 200 }));
  const ids = new Set(list?.data.map((workflow) => workflow.id));
  if (search.workflow !== undefined) ids.add(search.workflow);
  const nameOf = useNameOf();
  const workflows = [...ids].map((id) => ({ value: id, label: nameOf("workflow", id) }));
  // A workflow that was deleted, or is not among the listed ones, is found by its ID.
  if (searchText !== "" && !ids.has(searchText) && workflows.every(({ label }) => label !== searchText))
    workflows.push({ value: searchText, label: searchText });
  const [inputText, setInputText] = useState(search.text ?? "");
  const find = useDebouncedCallback((value: string) => {
    updateSearch((before) => {
      const rest = without(before, "text");
      return value === "" ? rest : { ...rest, text: value };
    });
  }, 200);
  const isFiltered = Object.keys(search).length > 0;
  return (
    <Group gap="sm" align="flex-end" role="search" aria-label={strings.filter}>
      <Select
        label={strings.level}
        w={{ base: "calc(50% - 6px)", xs: 150 }}
        data={LEVELS.map((level) => ({ value: level, label: strings.atLeast[level] }))}
        value={search.level ?? "debug"}
        allowDeselect={false}
        onChange={(value) => {
          const level = LEVELS.find((level) => level === value);
          updateSearch((before) => {
            const rest = without(before, "level");
            return level === undefined || level === "debug" ? rest : { ...rest, level };
          });
        }}
      />
      <Select
        label={strings.workflow}
        placeholder={strings.any}
        w={{ base: "calc(50% - 6px)", xs: 220 }}
        data={workflows.sort((a, b) => a.label.localeCompare(b.label))}
        value={search.workflow ?? null}
        searchable
        clearable
        onSearchChange={setSearchText}
        onChange={(workflow) =>
          updateSearch((before) => {
            const rest = without(before, "workflow");
            return workflow === null ? rest : { ...rest, workflow };
          })
        }
      />
      <TextInput
        label={strings.text}
        w={{ base: "100%", xs: 240 }}
        value={inputText}
        onChange={(event) => {
          setInputText(event.currentTarget.value);
          find(event.currentTarget.value.trim());
        }}
      />
      {isFiltered && (
        <Button
          variant="subtle"
          onClick={() => {
            setInputText("");
            updateSearch(() => ({}));
          }}
        >
          {text.state.clear}
        </Button>
      )}
    </Group>
  );
}

function LiveTail({ search, updateSearch }: { search: LogSearch; updateSearch: UpdateSearch }) {
  const { tail, isLoaded, error, disconnectedAtMs, pause, resume, reload } = useTail(search);
  const shown = linesContaining(tail.lines, search.text ?? "").toSorted((a, b) => a.at_ms - b.at_ms);
  const newLineCount = linesContaining(tail.buffered, search.text ?? "").length;
  return (
    <>
      {error != null && <ErrorAlert error={error} retry={reload} />}
      {disconnectedAtMs !== undefined && <DisconnectedAlert sinceMs={disconnectedAtMs} />}
      {tail.restarted && (
        <Alert color="blue" p="xs">
          {strings.restarted}
        </Alert>
      )}
      <Group gap="xs" mih={36} fz="sm">
        <Button
          variant={tail.isFollowing ? "light" : "filled"}
          size="xs"
          onClick={tail.isFollowing ? pause : resume}
        >
          {tail.isFollowing
            ? strings.pause
            : newLineCount > 0
              ? strings.showNew(grouped(newLineCount))
              : strings.resume}
        </Button>
        <span role="status">{tail.isFollowing ? strings.following : strings.paused}</span>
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
        <EmptyState search={search} loadedCount={tail.lines.length} updateSearch={updateSearch} />
      ) : (
        <LogLines lines={shown} isFollowing={tail.isFollowing} pause={pause} resume={resume} />
      )}
    </>
  );
}

function DisconnectedAlert({ sinceMs }: { sinceMs: number }) {
  const now = useNow();
  return (
    <Alert color="yellow" icon={<IconPlugConnectedX />} p="xs" role="status">
      {strings.disconnected(formatDuration(now - sinceMs))}
    </Alert>
  );
}

function EmptyState({
  search,
  loadedCount,
  updateSearch,
}: {
  search: LogSearch;
  loadedCount: number;
  updateSearch: UpdateSearch;
}) {
  if (search.text !== undefined && loadedCount > 0)
    return (
      <Empty
        title={text.state.noMatches(strings.lines(grouped(loadedCount)))}
        action={
          <Button variant="light" onClick={() => updateSearch((before) => without(before, "text"))}>
            {text.state.clear}
          </Button>
        }
      >
        {strings.searchHint}
      </Empty>
    );
  const isFiltered = search.level !== undefined || search.workflow !== undefined;
  return <Empty title={isFiltered ? strings.noMatches : strings.none}>{strings.emptyHint}</Empty>;
}
