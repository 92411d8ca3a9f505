import { NativeSelect } from "@mantine/core";
import { useNavigate, useSearch } from "@tanstack/react-router";
import type { Member } from "../../api/cluster";
import { without } from "../../app/searchParams";
import { HistoryPanel } from "../../history/HistoryPanel";
import { cluster as strings } from "../../text/cluster";

/** Metrics for the whole cluster or one node. */
export function NodeHistory({ members }: { members: readonly Member[] }) {
  const { node } = useSearch({ from: "/inside/cluster" });
  const navigate = useNavigate({ from: "/cluster" });
  return (
    <>
      {members.length > 1 && (
        <NativeSelect
          label={strings.historyFor}
          w={240}
          value={node ?? ""}
          data={[{ value: "", label: strings.allNodes }, ...members.map(({ name }) => name)]}
          onChange={(event) => {
            const { value } = event.currentTarget;
            const search = (before: object) => ({
              ...without(before as { node?: string }, "node"),
              ...(value === "" ? {} : { node: value }),
            });
            void navigate({ search, replace: true, resetScroll: false });
          }}
        />
      )}
      <HistoryPanel scope={node === undefined ? {} : { node }} defaultRange="12h" />
    </>
  );
}
