import { Button, Popover } from "@mantine/core";
import { useDisclosure } from "@mantine/hooks";
import type { ProblemAt } from "../../api/problem";
import { Problems } from "../../forms/Problems";
import { editorText } from "../../text/editor";

const text = editorText.problems;

/** Validation errors, each linked to its field. */
export function ProblemList({
  problems,
  onGo,
}: {
  problems: readonly ProblemAt[];
  onGo: (pointer: string) => void;
}) {
  const [isOpen, { toggle, close }] = useDisclosure(false);
  if (problems.length === 0) return null;
  const isBad = problems.some((problem) => !problem.warning);
  return (
    <Popover opened={isOpen} onChange={close} position="bottom-end" width="min(420px, 95vw)" withinPortal>
      <Popover.Target>
        <Button
          variant="light"
          color={isBad ? "yellow" : "gray"}
          aria-expanded={isOpen}
          data-testid="problems"
          onClick={toggle}
        >
          {isBad ? text.some(problems.length) : text.notes(problems.length)}
        </Button>
      </Popover.Target>
      <Popover.Dropdown p={0}>
        <Problems
          title={text.title}
          problems={problems}
          onGo={(pointer) => {
            close();
            onGo(pointer);
          }}
        />
      </Popover.Dropdown>
    </Popover>
  );
}
