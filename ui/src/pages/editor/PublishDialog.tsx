import { Button, Code, Group, List, Modal, Stack, Text, TextInput } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useMemo, useState } from "react";
import { deleteDraft } from "../../api/drafts";
import { asProblem, Problem } from "../../api/problem";
import type { LoadedWorkflow } from "../../api/workflows";
import { withWorkflow, workflowOf } from "../../editor/drafted";
import { mergeDocuments } from "../../editor/merge";
import { describeInGraph, locateProblems, missingAddresses } from "../../editor/problems";
import { Diff } from "../../forms/Diff";
import { NewId } from "../../forms/NewId";
import { Problems } from "../../forms/Problems";
import { ThreeWayDiff } from "../../forms/ThreeWayDiff";
import { isObject, parseExact, printExact, scalar, without, type JsonObject } from "../../format/exact";
import { Conflict } from "../../components/Conflict";
import { ErrorAlert } from "../../components/ErrorAlert";
import { editorText } from "../../text/editor";
import { text as base } from "../../text/en";
import { newIdOf, publish, type PublishResult, type PublishOptions } from "./publish";
import type { EditSession } from "./session";
import type { DraftView } from "./useGraph";
import { NO_ORDERS, publishPreviewQuery } from "../../api/previews";
import { EditPlanChoices } from "../../components/EditPlanChoices";

const text = editorText.publish;

function documentOf(json: string): JsonObject {
  const parsed = parseExact(json);
  return isObject(parsed) ? parsed : {};
}

/** Shows the changes to be published and their effect. */
export function PublishDialog({
  session,
  loaded,
  view: { document, graph, connectors },
  changes,
  onNavigate,
  onUseTheirs,
  onDone,
  onClose,
}: {
  session: EditSession;
  loaded: LoadedWorkflow | undefined;
  view: DraftView;
  changes: readonly string[];
  /** Navigates to a validation error. */
  onNavigate: (pointer: string) => void;
  /** Discards the draft in favor of the newer published version. */
  onUseTheirs: () => void;
  onDone: (published: PublishResult) => void;
  onClose: () => void;
}) {
  const client = useQueryClient();
  const { base: baseVersion } = session.saved();
  const [name, setName] = useState(() => scalar(session.draft.getState().document["name"]) || session.id);
  const mine = useMemo(() => printExact(workflowOf(document)), [document]);
  const [note, setNote] = useState("");
  const [orders, setOrders] = useState(NO_ORDERS);
  const preview = useQuery({
    ...publishPreviewQuery(session.id, printExact(without(document, ["sample"])), orders),
    enabled: loaded !== undefined,
  });
  const save = useMutation({
    mutationFn: (options: PublishOptions) => {
      const errors = missingAddresses(document, connectors);
      if (errors.length > 0) throw new Problem(422, { errors });
      return publish(session, loaded, options);
    },
    onSuccess: async (result) => {
      const { view } = result.loaded;
      client.setQueryData(["workflow", view.id], result.loaded);
      if (view.id !== session.id) await deleteDraft(session.id);
      notifications.show({ message: text.done(view.version) });
      // If the start failed, stay open to show the error.
      if (result.startError === undefined) onDone(result);
      for (const key of ["sources", "sinks", "workflow", "workflows", "drafts"]) {
        await client.invalidateQueries({ queryKey: [key] });
      }
    },
    // On a conflict, load the newer version or plan to show it.
    onError: () =>
      Promise.all([
        client.invalidateQueries({ queryKey: ["workflow", session.id] }),
        client.invalidateQueries({ queryKey: ["preview", session.id] }),
      ]),
  });
  const published = save.data;
  const close = () => (published ? onDone(published) : onClose());
  const problem = save.error ? asProblem(save.error) : undefined;
  const theirs = loaded && loaded.text !== baseVersion.text ? loaded : undefined;
  const merged = useMemo(
    () => theirs && mergeDocuments(documentOf(baseVersion.text), documentOf(mine), theirs.document),
    [baseVersion.text, mine, theirs],
  );
  /** Rebases the draft on the newer published version. */
  const rebase = ({ view, text: latestText }: LoadedWorkflow) => {
    save.reset();
    session.saved.setState({ base: { version: view.version, text: latestText } });
  };
  const submit = (start: boolean) => save.mutate({ name, note, start, orders });
  const isActive = loaded?.view.active === true;
  const hasChanges = changes.length > 0;
  return (
    <Modal
      opened
      onClose={close}
      size="lg"
      title={text.title(session.id)}
      closeButtonProps={{ "aria-label": base.action.close }}
    >
      <form
        onSubmit={(event) => {
          event.preventDefault();
          if (!published) submit(!isActive);
        }}
      >
        <Stack gap="sm">
          {theirs && merged ? (
            <Conflict
              pending={save.isPending}
              onUseTheirs={onUseTheirs}
              onMerge={() => {
                session.draft.getState().edit((before) => withWorkflow(before, merged.document));
                rebase(theirs);
              }}
              onKeepMine={() => {
                rebase(theirs);
                submit(false);
              }}
            >
              <ThreeWayDiff
                base={baseVersion.text}
                mine={mine}
                theirs={theirs.text}
                conflicts={merged.conflicts}
              />
            </Conflict>
          ) : (
            <Changes loaded={loaded} mine={mine} changes={changes} />
          )}
          {(hasChanges || !isActive) && <Text size="sm">{isActive ? text.running : text.stopped}</Text>}
          {preview.data && <EditPlanChoices plan={preview.data.plan} orders={orders} onChange={setOrders} />}
          {!loaded && (
            <TextInput
              label={text.name}
              description={<NewId id={newIdOf(session, name)} />}
              required
              data-autofocus
              onFocus={(event) => event.currentTarget.select()}
              autoComplete="off"
              value={name}
              onChange={(event) => setName(event.currentTarget.value)}
            />
          )}
          <TextInput
            label={text.note}
            description={text.noteHint}
            maxLength={200}
            autoComplete="off"
            data-autofocus
            value={note}
            onChange={(event) => setNote(event.currentTarget.value)}
          />
          <Problems
            title={text.invalid}
            problems={locateProblems(document, problem?.errors ?? [])}
            describe={(pointer) => describeInGraph(graph, pointer)}
            onNavigate={onNavigate}
          />
          {problem && !problem.isConflict && problem.errors.length === 0 && <ErrorAlert error={problem} />}
          {published?.startError !== undefined && (
            <>
              <Text size="sm">{text.notStarted}</Text>
              <ErrorAlert error={published.startError} />
            </>
          )}
          {!theirs && (
            <Group justify="flex-end" gap="xs">
              <Button variant="default" onClick={close}>
                {published ? base.action.close : base.action.cancel}
              </Button>
              {!isActive && !published && (
                <Button variant="default" loading={save.isPending} onClick={() => submit(false)}>
                  {text.only}
                </Button>
              )}
              {!published && (
                <Button
                  type="submit"
                  loading={save.isPending}
                  disabled={
                    (isActive && !hasChanges && orders === NO_ORDERS) || preview.data?.plan.refusal != null
                  }
                >
                  {isActive ? text.action : text.andStart}
                </Button>
              )}
            </Group>
          )}
        </Stack>
      </form>
    </Modal>
  );
}

function Changes({
  loaded,
  mine,
  changes,
}: {
  loaded: LoadedWorkflow | undefined;
  mine: string;
  changes: readonly string[];
}) {
  if (!loaded) return <Text size="sm">{text.first}</Text>;
  if (changes.length === 0) return <Text size="sm">{text.noChanges}</Text>;
  return (
    <>
      <List size="sm">
        {changes.slice(0, 12).map((change) => (
          <List.Item key={change}>{change}</List.Item>
        ))}
        {changes.length > 12 && <List.Item>… {changes.length - 12}</List.Item>}
      </List>
      <details>
        <Code component="summary">{text.diff}</Code>
        <Diff before={loaded.text} after={mine} label={text.diff} />
      </details>
    </>
  );
}
