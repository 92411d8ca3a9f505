import { Alert, Anchor, Code, List } from "@mantine/core";
import { IconAlertTriangle, IconInfoCircle } from "@tabler/icons-react";
import type { ProblemAt } from "../api/problem";
import { ServerMessage } from "../components/ServerMessage";
import { unitText } from "../text/units";

/** A document's validation errors, each linked to its location. */
export function Problems({
  title,
  problems,
  line,
  onNavigate,
}: {
  title: string;
  problems: readonly ProblemAt[];
  /** Maps a pointer to a line number, if the document is shown as text. */
  line?: (pointer: string) => number | undefined;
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
          return (
            <List.Item key={problem.pointer + problem.message}>
              {problem.pointer !== "" && (
                <>
                  <Anchor
                    component="button"
                    type="button"
                    size="sm"
                    c="inherit"
                    underline="always"
                    onClick={() => onNavigate(problem.pointer)}
                  >
                    <Code>{problem.pointer}</Code>
                    {lineNumber !== undefined && ` ${unitText.line(lineNumber)}`}
                  </Anchor>{" "}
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
