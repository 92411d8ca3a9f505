import { Button, Code, CopyButton, List, Text } from "@mantine/core";
import { IconAlertTriangle, IconCheck, IconCopy, IconInfoCircle, IconX } from "@tabler/icons-react";
import type { Finding } from "../api/discovery";
import { databaseText } from "../text/databases";
import { ServerMessage } from "./ServerMessage";
import classes from "./Findings.module.css";

const text = databaseText.finding;

const LOOKS = {
  fault: { color: "var(--mantine-color-red-light-color)", Icon: IconX },
  warning: { color: "var(--mantine-color-yellow-light-color)", Icon: IconAlertTriangle },
  note: { color: "dimmed", Icon: IconInfoCircle },
} as const;

const WEIGHTS = ["fault", "warning", "note"] as const;

/** Unmet server prerequisites, most severe first, each with a copyable statement that fixes it. */
export function Findings({ findings }: { findings: readonly Finding[] }) {
  return WEIGHTS.map((weight) => {
    const found = findings.filter((finding) => finding.weight === weight);
    if (found.length === 0) return null;
    const { color, Icon } = LOOKS[weight];
    return (
      <section key={weight} aria-label={text.title[weight]} className={classes["weight"]}>
        <Text size="xs" fw={700} c={color} className={classes["title"]}>
          <Icon size={14} aria-hidden />
          {text.title[weight]}
        </Text>
        <List size="sm" spacing="xs" mt={4} listStyleType="none">
          {found.map((finding) => (
            <List.Item key={finding.text}>
              <Text size="sm" style={{ overflowWrap: "anywhere" }}>
                <ServerMessage>{finding.text}</ServerMessage>
              </Text>
              {finding.mend != null && <Mend statement={finding.mend} />}
            </List.Item>
          ))}
        </List>
      </section>
    );
  });
}

function Mend({ statement }: { statement: string }) {
  return (
    <div className={classes["mend"]}>
      <Code>{statement}</Code>
      <CopyButton value={statement}>
        {({ copied, copy }) => (
          <Button
            size="compact-xs"
            variant="default"
            leftSection={copied ? <IconCheck size={12} aria-hidden /> : <IconCopy size={12} aria-hidden />}
            aria-label={copied ? text.copied : text.copy(statement)}
            onClick={copy}
          >
            {copied ? text.copied : text.copyShort}
          </Button>
        )}
      </CopyButton>
    </div>
  );
}
