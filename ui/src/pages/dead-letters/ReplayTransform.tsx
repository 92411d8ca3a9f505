import { Alert, Stack, Text } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useMemo, useState } from "react";
import type { DeadLetterFilter } from "../../api/deadLetters";
import { fieldsOf } from "../../editor/compare";
import { Diff } from "../../forms/Diff";
import { FormContext } from "../../forms/Field";
import { ProgramField } from "../../forms/ProgramField";
import { ErrorAlert } from "../../components/ErrorAlert";
import { ServerMessage } from "../../components/ServerMessage";
import type { SelectedIds } from "../../components/selection/selectedIds";
import { transformText as text } from "../../text/deadLetters";
import { programOf, type FieldEdit } from "./change";
import { transformPreviewQuery, examplesQuery, type TransformPreview } from "./examples";
import { FieldChanges } from "./FieldChanges";

/** Debounce delay before updating the preview. */
const DEBOUNCE_MS = 300;

interface Props {
  readonly workflow: string;
  readonly filter: DeadLetterFilter;
  readonly selected: SelectedIds;
  readonly program: string;
  readonly onChange: (program: string) => void;
}

/** A transform for a bulk replay, defined by field edits or a program, with a preview. */
export function ReplayTransform({ workflow, filter, selected, program, onChange }: Props) {
  const { data: deadLetters = [], error } = useQuery(
    examplesQuery(useQueryClient(), workflow, filter, selected),
  );
  const [debouncedProgram] = useDebouncedValue(program, DEBOUNCE_MS);
  const preview = useQuery(transformPreviewQuery(deadLetters, debouncedProgram));
  const payload = deadLetters[0]?.content?.payload;
  const fields = useMemo(() => fieldsOf(payload ?? "") ?? new Map<string, string>(), [payload]);
  // The handwritten program runs before the one generated from field edits.
  const [inputText, setInputText] = useState("");
  const [changes, setChanges] = useState<readonly FieldEdit[]>([]);
  const form = { root: {}, problems: [], readOnly: false, fields: [...fields.keys()] };
  return (
    <Stack gap="sm">
      <FieldChanges
        fields={fields}
        changes={changes}
        onChange={(next) => {
          setChanges(next);
          onChange([inputText, programOf(next)].filter(Boolean).join("\n"));
        }}
      />
      <FormContext value={form}>
        <ProgramField
          label={text.label}
          schema={{ type: "string", format: "vrl", description: text.hint }}
          pointer="/correct"
          value={program}
          onChange={(value) => {
            const next = typeof value === "string" ? value : "";
            setInputText(next);
            setChanges([]);
            onChange(next);
          }}
        />
      </FormContext>
      {(error ?? preview.error) && <ErrorAlert error={error ?? preview.error} />}
      {program !== "" && preview.data && <Examples previews={preview.data} />}
    </Stack>
  );
}

function Examples({ previews }: { previews: readonly TransformPreview[] }) {
  return (
    <Stack gap="xs" component="section" aria-label={text.examples(previews.length)}>
      <Text size="sm" fw={500}>
        {text.examples(previews.length)}
      </Text>
      {previews.map(({ deadLetter: { node, seq, message_id: id }, before, after, error }) => (
        <div key={`${node}/${seq}`} data-testid="corrected">
          {error === undefined ? (
            <Diff before={before} after={after ?? ""} label={id} />
          ) : (
            <Alert color="yellow" p="xs">
              <ServerMessage>{text.unchanged(error)}</ServerMessage>
            </Alert>
          )}
        </div>
      ))}
    </Stack>
  );
}
