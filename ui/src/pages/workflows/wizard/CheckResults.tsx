import { Alert, Stack, Text } from "@mantine/core";
import { useEffect, useRef } from "react";
import type { Probe } from "../../../api/connections";
import { Findings } from "../../../components/Findings";
import { ServerMessage } from "../../../components/ServerMessage";
import { workflowText } from "../../../text/workflows";

const text = workflowText.template;

/** Informational findings do not block the start. */
const findingsOf = (probe: Probe) => (probe.findings ?? []).filter((finding) => finding.weight !== "note");

/** Whether the user must review a test result before starting. */
export const needsReview = (probe: Probe) => !probe.ok || findingsOf(probe).length > 0;

/** The errors and warnings from testing the source and sink. */
export function CheckResults({
  source,
  sink,
  autoFocus = false,
}: {
  source: Probe;
  sink?: Probe;
  /** Takes focus, because the user requested it and it may be below the fold. */
  autoFocus?: boolean;
}) {
  const passed = source.ok && sink?.ok !== false;
  const probes = [
    [text.checks.source, source] as const,
    ...(sink ? [[text.checks.sink, sink] as const] : []),
  ];
  const containerRef = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (autoFocus) containerRef.current?.focus();
  }, [autoFocus]);
  return (
    <Alert
      ref={containerRef}
      tabIndex={-1}
      color={passed ? "yellow" : "red"}
      role={passed ? "status" : "alert"}
      title={passed ? text.reviewWarnings : text.fixErrors}
      data-testid="needed"
    >
      <Stack gap="md">
        {probes
          .filter(([, probe]) => needsReview(probe))
          .map(([title, probe]) => (
            <section key={title} aria-label={title}>
              <Text size="sm" fw={600} mb={4}>
                {title}
              </Text>
              {findingsOf(probe).length > 0 ? (
                <Findings findings={findingsOf(probe)} />
              ) : (
                <Text size="sm" style={{ overflowWrap: "anywhere" }}>
                  <ServerMessage>{probe.message ?? probe.step}</ServerMessage>
                </Text>
              )}
            </section>
          ))}
      </Stack>
    </Alert>
  );
}
