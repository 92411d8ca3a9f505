import { List, Text } from "@mantine/core";
import type { ConflictPath } from "../editor/merge";
import { conflictText as text } from "../text/conflict";
import { Diff } from "./Diff";

/** Both sides' changes relative to their common base. */
export function ThreeWayDiff({
  base,
  mine,
  theirs,
  conflicts,
}: {
  base: string;
  mine: string;
  theirs: string;
  /** Paths that both sides changed. */
  conflicts: readonly ConflictPath[];
}) {
  return (
    <>
      <Text size="sm" fw={600}>
        {text.theirs}
      </Text>
      <Diff before={base} after={theirs} label={text.theirs} />
      <Text size="sm" fw={600}>
        {text.mine}
      </Text>
      <Diff before={base} after={mine} label={text.mine} />
      {conflicts.length > 0 && (
        <>
          <Text size="sm" fw={600}>
            {text.conflicts}
          </Text>
          <List size="sm">
            {conflicts.map((conflict) => (
              <List.Item key={text.path(conflict)}>{text.path(conflict)}</List.Item>
            ))}
          </List>
        </>
      )}
    </>
  );
}
