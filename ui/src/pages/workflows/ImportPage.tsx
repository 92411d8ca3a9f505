import { Alert, Checkbox, FileButton, Button, Group, Stack, Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconCheck } from "@tabler/icons-react";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import { asProblem } from "../../api/problem";
import { importBundle, looksLikeJson, toJsonText, validateBundle } from "../../api/workflows";
import { useCan } from "../../app/session";
import { ActionButton } from "../../components/Action";
import { useDraft } from "../../forms/drafts";
import { JsonText, syntaxError } from "../../forms/JsonText";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Page } from "../../components/Page";
import { workflowText } from "../../text/workflows";

const text = workflowText.importing;

/** Imports a bundle from a file or text, and shows all validation errors at once. */
export function ImportPage() {
  const [draft, setDraft] = useDraft<string>("workflows/import");
  const value = draft?.value ?? "";
  const [replace, setReplace] = useState(false);
  const [jsonError, setJsonError] = useState<string>();
  const can = useCan()("importBundle");
  const client = useQueryClient();
  const navigate = useNavigate();
  const check = useMutation({ mutationFn: async () => validateBundle(await toJsonText(value)) });
  const importMutation = useMutation({
    mutationFn: async () => importBundle(await toJsonText(value), replace),
    onSuccess: async ({ id }) => {
      setDraft(undefined);
      for (const key of ["workflows", "sources", "sinks"])
        await client.invalidateQueries({ queryKey: [key] });
      await client.invalidateQueries({ queryKey: ["workflow", id] });
      notifications.show({ message: text.done(id) });
      await navigate({ to: "/workflows/$id", params: { id } });
    },
  });
  const write = (next: string) => {
    setDraft({ value: next, base: "", etag: "" });
    check.reset();
    importMutation.reset();
    setJsonError(undefined);
  };
  const ifValidJson = (run: () => void) => () => {
    check.reset();
    importMutation.reset();
    const error = looksLikeJson(value) ? syntaxError(value) : undefined;
    setJsonError(error && `${text.syntax}: ${error}`);
    if (error === undefined) run();
  };
  const failed = importMutation.error ?? check.error;
  const problems = failed ? asProblem(failed).errors : (check.data?.problems ?? []);
  const isValid = check.data?.valid === true;
  return (
    <Page title={text.title}>
      <Stack gap="md" maw={900}>
        <Text c="dimmed">{text.hint}</Text>
        <Group>
          <FileButton
            accept="application/json,.json,.yaml,.yml"
            onChange={(file) => {
              if (file) void file.text().then(write);
            }}
            inputProps={{ "aria-label": text.file }}
          >
            {(props) => (
              <Button {...props} variant="default" disabled={!can}>
                {text.file}
              </Button>
            )}
          </FileButton>
        </Group>
        <JsonText
          label={text.text}
          value={value}
          onChange={write}
          readOnly={!can}
          error={jsonError}
          title={isValid ? text.warnings : text.problems}
          problems={problems}
        />
        {isValid && problems.length === 0 && (
          <Alert color="teal" role="status" icon={<IconCheck />} title={text.valid} />
        )}
        {failed && problems.length === 0 && <ErrorAlert error={failed} />}
        <Checkbox
          label={text.replace}
          checked={replace}
          disabled={!can}
          onChange={(event) => setReplace(event.currentTarget.checked)}
        />
        <Group gap="xs">
          <ActionButton
            operation="importBundle"
            loading={importMutation.isPending}
            onClick={ifValidJson(() => importMutation.mutate())}
          >
            {text.submit}
          </ActionButton>
          <ActionButton
            operation="validateBundle"
            variant="default"
            loading={check.isPending}
            onClick={ifValidJson(() => check.mutate())}
          >
            {text.check}
          </ActionButton>
        </Group>
      </Stack>
    </Page>
  );
}
