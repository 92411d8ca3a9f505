import { Alert, Anchor, List } from "@mantine/core";
import { IconAlertTriangle, IconInfoCircle } from "@tabler/icons-react";
import type { ProblemAt } from "../api/problem";
import { ServerMessage } from "../components/ServerMessage";
import { unitText } from "../text/units";
import { describePointer } from "./labels";

/** A document's validation errors, each linked to its location. */
export function Problems({
  title,
  problems,
  line,
  describe = describePointer,
  onNavigate,
}: {
  title: string;
  problems: readonly ProblemAt[];
  /** Maps a pointer to a line number, if the document is shown as text. */
  line?: (pointer: string) => number | undefined;
  /** Names the field at a pointer. */
  describe?: (pointer: string) => string;
  onNavigate: (pointer: string) => void;
}) {
  if (problems.length === 0) return null;
  const hasErrors = problems.some((problem) => !problem.warning);
  return (
    <Alert
      color={hasErrors ? "red" : "yellow"}
      role={hasErrors ? "alert" : "status"}
      icon={hasErrors ? <IconAlertTriangle /> : <IconInfoCircle />}
      title={title}
    >
      <List size="sm">
        {problems.map((problem) => {
          const lineNumber = line?.(problem.pointer);
          const field = describe(problem.pointer);
          return (
            <List.Item key={problem.pointer + problem.message}>
              {field !== "" && (
                <>
                  <Anchor
                    component="button"
                    type="button"
                    size="sm"
                    c="inherit"
                    ta="start"
                    underline="always"
                    onClick={() => onNavigate(problem.pointer)}
                  >
                    {field}
                    {lineNumber !== undefined && ` ${unitText.line(lineNumber)}`}
                  </Anchor>
                  {": "}
                </>
              )}
              <ServerMessage>{problem.message}</ServerMessage>
            </List.Item>
          );
        })}
      </List>
    </Alert>
  );
}
