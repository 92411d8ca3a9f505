import { Button, Code, CopyButton, List, Text } from "@mantine/core";
import { IconAlertTriangle, IconCheck, IconCopy, IconInfoCircle, IconX } from "@tabler/icons-react";
import type { Finding } from "../api/discovery";
import { databaseText } from "../text/databases";
import { ServerMessage } from "./ServerMessage";
import classes from "./Findings.module.css";

const text = databaseText.finding;

const STYLES = {
  fault: { color: "var(--mantine-color-red-light-color)", Icon: IconX },
  warning: { color: "var(--mantine-color-yellow-light-color)", Icon: IconAlertTriangle },
  note: { color: "dimmed", Icon: IconInfoCircle },
} as const;

const SEVERITIES = ["fault", "warning", "note"] as const;

/** Unmet server prerequisites, most severe first, each with a copyable statement that fixes it. */
export function Findings({ findings }: { findings: readonly Finding[] }) {
  return SEVERITIES.map((severity) => {
    const matching = findings.filter((finding) => finding.weight === severity);
    if (matching.length === 0) return null;
    const { color, Icon } = STYLES[severity];
    return (
      <section key={severity} aria-label={text.title[severity]} className={classes["weight"]}>
        <Text size="xs" fw={700} c={color} className={classes["title"]}>
          <Icon size={14} aria-hidden />
          {text.title[severity]}
        </Text>
        <List size="sm" spacing="xs" mt={4} listStyleType="none">
          {matching.map((finding) => (
            <List.Item key={finding.text}>
              <Text size="sm" style={{ overflowWrap: "anywhere" }}>
                <ServerMessage>{finding.text}</ServerMessage>
              </Text>
              {finding.mend != null && <FixStatement statement={finding.mend} />}
            </List.Item>
          ))}
        </List>
      </section>
    );
  });
}

function FixStatement({ statement }: { statement: string }) {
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
