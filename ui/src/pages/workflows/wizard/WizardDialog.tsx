import { Button, Group, Modal, Stack, Text, TextInput } from "@mantine/core";
import type { ReactNode } from "react";
import { asProblem } from "../../../api/problem";
import { ErrorAlert } from "../../../components/ErrorAlert";
import { LinkAnchor } from "../../../components/LinkAnchor";
import { focusField } from "../../../forms/focus";
import { Problems } from "../../../forms/Problems";
import { text as base } from "../../../text/en";
import { workflowText } from "../../../text/workflows";
import { CheckResults, needsReview } from "./CheckResults";
import type { Launch } from "./useLaunch";
import classes from "./wizard.module.css";

const text = workflowText.template;

/** A wizard's dialog. Clicking outside must not discard the input. */
export function WizardDialog(props: {
  title: string;
  size: number;
  onClose: () => void;
  children: ReactNode;
}) {
  return (
    <Modal
      {...props}
      opened
      classNames={{ content: classes["dialog"] }}
      closeOnClickOutside={false}
      closeButtonProps={{ "aria-label": base.action.close }}
    />
  );
}

/** A name with a suggested value, which typing replaces. */
export function NameInput({
  onChange,
  ...props
}: {
  label: string;
  value: string;
  description?: ReactNode;
  error?: ReactNode;
  id?: string;
  onChange: (name: string) => void;
}) {
  return (
    <TextInput
      {...props}
      required
      autoComplete="off"
      onFocus={(event) => event.currentTarget.select()}
      onChange={(event) => onChange(event.currentTarget.value)}
    />
  );
}

/** A wizard's fields, followed by the results of its checks and its buttons. */
export function LaunchForm({
  launch,
  submit,
  obstacle,
  onClose,
  children,
}: {
  launch: Launch;
  /** The submit button's label. */
  submit: string;
  /** Why the form cannot be submitted yet. */
  obstacle?: string | undefined;
  onClose: () => void;
  children: ReactNode;
}) {
  const { checked, created, problems } = launch;
  return (
    <form
      noValidate
      onSubmit={(event) => {
        event.preventDefault();
        launch.submit();
      }}
    >
      <Stack gap="md">
        {children}
        {(checked ?? launch.error) && !launch.isPending && (
          <Stack gap="md" ref={reveal}>
            <Problems title={text.fixErrors} problems={problems} onNavigate={focusField} />
            {checked?.errors
              .filter(({ error }) => asProblem(error).errors.length === 0)
              .map(({ side, error }) => (
                <ErrorAlert key={side} error={error} />
              ))}
            {checked?.source &&
              checked.sink &&
              !created &&
              [checked.source, checked.sink].some(needsReview) && (
                <CheckResults source={checked.source} sink={checked.sink} autoFocus />
              )}
            {launch.error && <ErrorAlert error={launch.error} />}
          </Stack>
        )}
        {created?.startError && (
          <Stack gap="md" ref={reveal}>
            <Text size="sm">
              {text.notStarted(created.id)}{" "}
              <LinkAnchor to="/workflows/$id" params={{ id: created.id }}>
                {text.open}
              </LinkAnchor>
            </Text>
            <ErrorAlert error={created.startError} />
          </Stack>
        )}
      </Stack>
      <Group justify="flex-end" gap="xs" className={classes["footer"]}>
        {obstacle !== undefined && (
          <Text size="sm" role="status" mr="auto">
            {obstacle}
          </Text>
        )}
        <Button variant="default" onClick={onClose}>
          {base.action.cancel}
        </Button>
        {!created && (
          <Button type="submit" loading={launch.isPending} disabled={obstacle !== undefined}>
            {launch.passed && !launch.isPending && !launch.error ? text.startAnyway : submit}
          </Button>
        )}
      </Group>
    </form>
  );
}

/** Results appear below the fields, which may be out of view. */
function reveal(element: HTMLElement | null) {
  element?.scrollIntoView({ block: "nearest" });
}
