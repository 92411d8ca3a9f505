import { Group, Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import {
  connectorQuery,
  OPERATIONS,
  planToConfirm,
  readConnection,
  saveEdit,
  type LoadedConnection,
  type Side,
} from "../../api/connections";
import { NO_ORDERS } from "../../api/previews";
import { asProblem } from "../../api/problem";
import { useCan } from "../../app/session";
import { mergeDocuments } from "../../editor/merge";
import { useDraft } from "../../forms/drafts";
import { ThreeWayDiff } from "../../forms/ThreeWayDiff";
import { member, printExact, scalar, type JsonObject } from "../../format/exact";
import { ActionButton } from "../../components/Action";
import { Confirm } from "../../components/Confirm";
import { Conflict } from "../../components/Conflict";
import { EditPlanChoices } from "../../components/EditPlanChoices";
import { Ago } from "../../components/Time";
import { ServerMessage } from "../../components/ServerMessage";
import { connectionText as text } from "../../text/connections";
import { text as base } from "../../text/en";
import { ConnectionForm } from "./ConnectionForm";
import { SubmitForm, SaveAndTest, useConnectionTest } from "./SaveAndTest";

/** Edits and tests a source or sink. The edit is tied to the version that it started from (D2). */
export function EditConnection({ side, id, loaded }: { side: Side; id: string; loaded: LoadedConnection }) {
  const can = useCan();
  const client = useQueryClient();
  const [draft, setDraft] = useDraft<JsonObject>(`${side}/${id}`);
  const [resetKey, setResetKey] = useState(0);
  const value = draft?.value ?? loaded.document;
  const type = scalar(member(value, "type"));
  const { data: connector, isPending } = useQuery(
    connectorQuery(side === "sources" ? "source" : "sink", type),
  );

  const done = async () => {
    await client.invalidateQueries({ queryKey: [side] });
    setDraft(undefined);
    setResetKey((before) => before + 1);
  };
  const save = useMutation({
    mutationFn: async ({ etag, isConfirmed = false }: { etag: string; isConfirmed?: boolean }) => {
      const plan = side === "sources" && !isConfirmed ? await planToConfirm(id, value) : undefined;
      if (!plan) await saveEdit(side, id, { value, base: draft?.base ?? loaded.document, etag });
      return plan;
    },
    onSuccess: async (unconfirmed) => {
      if (unconfirmed) return;
      await done();
      notifications.show({ message: `${text.saved}: ${id}` });
    },
  });
  const stale = save.error != null && asProblem(save.error).isConflict;
  const theirs = useQuery({
    queryKey: [side, "theirs", id, save.submittedAt],
    queryFn: () => readConnection(side, id),
    enabled: stale,
  });
  const merged =
    stale && draft && theirs.data && mergeDocuments(draft.base, draft.value, theirs.data.document);
  const form = useConnectionTest(side, value, save);
  const etag = draft?.etag ?? loaded.etag;
  if (isPending) return null;
  const fields = (
    <SubmitForm form={form} operation="update" onSave={() => save.mutate({ etag })}>
      <Group gap="xs">
        <Text fw={600}>{connector?.title ?? type}</Text>
        <Text size="sm" c="dimmed">
          <ServerMessage>{connector?.summary ?? ""}</ServerMessage>
        </Text>
        <Text size="sm" c="dimmed">
          {text.column.updated} <Ago ms={loaded.changedAt} />
        </Text>
      </Group>
      <ConnectionForm
        key={`${resetKey} ${etag}`}
        side={side}
        connector={connector}
        value={value}
        onChange={(next) => setDraft({ value: next, base: draft?.base ?? loaded.document, etag })}
        problems={form.problems}
        readOnly={!can(OPERATIONS[side].update)}
        isNew={false}
      />
      {merged && (
        <Conflict
          pending={save.isPending}
          onMerge={() => {
            save.reset();
            setDraft({ value: merged.document, base: theirs.data.document, etag: theirs.data.etag });
          }}
          onKeepMine={() => save.mutate({ etag: theirs.data.etag })}
          onUseTheirs={() => {
            save.reset();
            void done();
          }}
        >
          <ThreeWayDiff
            base={printExact(draft.base)}
            mine={printExact(draft.value)}
            theirs={printExact(theirs.data.document)}
            conflicts={merged.conflicts}
          />
        </Conflict>
      )}
      <SaveAndTest form={form} operation="update" hideError={stale && draft !== undefined}>
        {draft && (
          <ActionButton
            operation={OPERATIONS[side].update}
            variant="subtle"
            onClick={() => {
              save.reset();
              form.test.reset();
              void done();
            }}
          >
            {text.discard}
          </ActionButton>
        )}
        {draft && (
          <Text size="sm" role="status">
            {text.dirty}. {text.dirtyHint}
          </Text>
        )}
      </SaveAndTest>
    </SubmitForm>
  );

  // The dialog is outside the form, which its submit event would reach too.
  return (
    <>
      {fields}
      {save.data && (
        <Confirm
          title={text.newKeyTitle(id)}
          submit={base.action.save}
          blocked={Boolean(save.data.refusal)}
          onConfirm={() => save.mutate({ ...save.variables, isConfirmed: true })}
          onClose={save.reset}
        >
          <EditPlanChoices plan={save.data} orders={NO_ORDERS} onChange={() => undefined} />
        </Confirm>
      )}
    </>
  );
}
