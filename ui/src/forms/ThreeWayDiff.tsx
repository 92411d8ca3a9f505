import { List, Text } from "@mantine/core";
import type { ConflictPath } from "../editor/merge";
import { conflictText as text } from "../text/conflict";
import { Diff } from "./Diff";

/** Both sides' changes relative to their common base. */
export function ThreeWayDiff({
  base,
  mine,
  theirs,
  clashes,
}: {
  base: string;
  mine: string;
  theirs: string;
  /** Paths that both sides changed. */
  clashes: readonly ConflictPath[];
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
      {clashes.length > 0 && (
        <>
          <Text size="sm" fw={600}>
            {text.clashes}
          </Text>
          <List size="sm">
            {clashes.map((clash) => (
              <List.Item key={text.at(clash)}>{text.at(clash)}</List.Item>
            ))}
          </List>
        </>
      )}
    </>
  );
}
