import { Alert, Button, CopyButton, Group, List, Stack, Text } from "@mantine/core";
import { IconAlertTriangle, IconLock, IconPlugConnectedX } from "@tabler/icons-react";
import { asProblem } from "../api/problem";
import { describePointer } from "../forms/labels";
import { text } from "../text/en";
import { CodeLink } from "./CodeLink";
import { ServerMessage } from "./ServerMessage";

/** A server error: cause first, then location, then remedy. */
export function ErrorAlert({ error, retry }: { error: unknown; retry?: (() => void) | undefined }) {
  const problem = asProblem(error);
  if (problem.isDenied) {
    return (
      <Alert color="gray" icon={<IconLock />} title={text.state.denied}>
        <ServerMessage>{problem.message}</ServerMessage>
      </Alert>
    );
  }
  const isUnreachable = problem.isUnreachable;
  const title = isUnreachable ? text.state.unreachable : problem.message || text.state.failed;
  const reportLines = [
    title,
    problem.code,
    problem.hint,
    ...problem.errors.map((fieldError) => `${fieldError.pointer}: ${fieldError.message}`),
  ];
  return (
    <Alert
      color="red"
      role="alert"
      icon={isUnreachable ? <IconPlugConnectedX /> : <IconAlertTriangle />}
      title={<ServerMessage>{title}</ServerMessage>}
      data-code={problem.code}
    >
      <Stack gap="xs">
        {problem.errors.length > 0 && (
          <List size="sm">
            {problem.errors.map((fieldError) => (
              <List.Item key={fieldError.pointer + fieldError.message}>
                {describePointer(fieldError.pointer) && <b>{describePointer(fieldError.pointer)}: </b>}
                <ServerMessage>{fieldError.message}</ServerMessage>
              </List.Item>
            ))}
          </List>
        )}
        <Text size="sm">
          <ServerMessage>{isUnreachable ? text.state.unreachableHint : problem.hint}</ServerMessage>
          {isUnreachable && retry && ` ${text.state.autoRetry}`}
        </Text>
        <Group gap="xs">
          {retry && (
            <Button size="xs" variant="light" color="red" onClick={retry}>
              {text.state.retry}
            </Button>
          )}
          <CopyButton value={reportLines.filter(Boolean).join("\n")}>
            {({ copied, copy }) => (
              <Button size="xs" variant="subtle" color="red" onClick={copy}>
                {copied ? text.state.copied : text.state.copy}
              </Button>
            )}
          </CopyButton>
          {problem.code && <CodeLink code={problem.code} />}
        </Group>
      </Stack>
    </Alert>
  );
}
