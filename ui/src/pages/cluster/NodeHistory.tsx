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
          label={strings.pastOf}
          w={240}
          value={node ?? ""}
          data={[{ value: "", label: strings.pastOfAll }, ...members.map(({ name }) => name)]}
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
      <HistoryPanel whose={node === undefined ? {} : { node }} standard="12h" />
    </>
  );
}
