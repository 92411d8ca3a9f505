import { Button, Popover } from "@mantine/core";
import { useDisclosure } from "@mantine/hooks";
import type { ProblemAt } from "../../api/problem";
import type { Graph } from "../../editor/graph";
import { describeInGraph } from "../../editor/problems";
import { Problems } from "../../forms/Problems";
import { editorText } from "../../text/editor";

const text = editorText.problems;

/** Validation errors, each linked to its field. */
export function ProblemList({
  graph,
  problems,
  onNavigate,
}: {
  graph: Graph;
  problems: readonly ProblemAt[];
  onNavigate: (pointer: string) => void;
}) {
  const [isOpen, { toggle, close }] = useDisclosure(false);
  if (problems.length === 0) return null;
  const hasErrors = problems.some((problem) => !problem.warning);
  return (
    <Popover opened={isOpen} onChange={close} position="bottom-end" width="min(420px, 95vw)" withinPortal>
      <Popover.Target>
        <Button
          variant="light"
          color={hasErrors ? "red" : "yellow"}
          aria-expanded={isOpen}
          data-testid="problems"
          onClick={toggle}
        >
          {hasErrors ? text.errors(problems.length) : text.warnings(problems.length)}
        </Button>
      </Popover.Target>
      <Popover.Dropdown p={0}>
        <Problems
          title={text.title}
          problems={problems}
          describe={(pointer) => describeInGraph(graph, pointer)}
          onNavigate={(pointer) => {
            close();
            onNavigate(pointer);
          }}
        />
      </Popover.Dropdown>
    </Popover>
  );
}
