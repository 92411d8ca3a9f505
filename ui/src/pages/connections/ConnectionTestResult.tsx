import { Alert, Text } from "@mantine/core";
import { IconCheck, IconX } from "@tabler/icons-react";
import type { Probe } from "../../api/connections";
import { count } from "../../format/numbers";
import { Findings } from "../../components/Findings";
import { ServerMessage } from "../../components/ServerMessage";
import { connectionText } from "../../text/connections";
import { unitText } from "../../text/units";

const text = connectionText.test;

/** A connection test result, with the failed step and its cause. */
export function ConnectionTestResult({ probe }: { probe: Probe }) {
  const duration = unitText.ms(count(probe.took_ms));
  return (
    <Alert
      color={probe.ok ? "teal" : "red"}
      role={probe.ok ? "status" : "alert"}
      icon={probe.ok ? <IconCheck /> : <IconX />}
      title={probe.ok ? text.ok(probe.step, duration) : text.failed(probe.step, duration)}
      data-testid="tried"
    >
      {probe.findings && probe.findings.length > 0 ? (
        <Findings findings={probe.findings} />
      ) : (
        probe.message?.split("\n").map((line) => (
          <Text key={line} size="sm" style={{ overflowWrap: "anywhere" }}>
            <ServerMessage>{line}</ServerMessage>
          </Text>
        ))
      )}
    </Alert>
  );
}
