import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { draftQuery } from "../../api/drafts";
import { asProblem } from "../../api/problem";
import { nodeQuery } from "../../api/node";
import { versionQuery, workflowQuery, type LoadedWorkflow } from "../../api/workflows";
import { useCan, useMe } from "../../app/session";
import { fromBackup } from "../../editor/backup";
import { editionSetting } from "../../editor/edition";
import { emptyWorkflow } from "../../editor/newWorkflow";
import { printExact } from "../../format/exact";
import { startSession, localBackupOf, activeSession, type EditSession } from "./session";

export interface OpenedWorkflow {
  readonly session: EditSession | undefined;
  /** The published workflow; `undefined` if it is new. */
  readonly loaded: LoadedWorkflow | undefined;
  readonly error: unknown;
}

/** Opens the user's draft, or else the published version, or else a new workflow. */
export function useOpened(id: string): OpenedWorkflow {
  const { username } = useMe();
  const can = useCan()("saveDraft");
  const [session, setSession] = useState(() => activeSession(username, id));
  const workflow = useQuery(workflowQuery(id));
  const isNew = workflow.error !== null && asProblem(workflow.error).isMissing;
  const loaded = isNew ? undefined : workflow.data;
  const draft = useQuery({ ...draftQuery(id), enabled: can && !session });
  const node = useQuery({ ...nodeQuery, enabled: isNew && !session });
  const empty = { ...editionSetting(node.data ?? {}), ...emptyWorkflow(id) };

  const [localBackup] = useState(() => localBackupOf(username, id));
  const latestDraft =
    localBackup && localBackup.changedMs > (draft.data?.changedMs ?? 0) ? localBackup : draft.data;
  const latestVersion = loaded?.view.version;
  const base = latestDraft ? latestDraft.base : latestVersion;
  // A draft is compared with its base version, which may no longer be the latest.
  const older = useQuery({
    ...versionQuery(id, base ?? 0),
    enabled: !session && base !== undefined && base !== latestVersion,
  });
  const isReady =
    (isNew ? node.isFetched : loaded) &&
    (!can || draft.isFetched) &&
    (base === undefined || base === latestVersion || older.isFetched);
  if (!session && isReady && !draft.error && !older.error) {
    const text =
      base === undefined ? printExact(empty) : ((base === latestVersion ? loaded?.text : older.data) ?? "");
    const document =
      localBackup && latestDraft === localBackup
        ? fromBackup(localBackup.document, draft.data?.document ?? {})
        : (latestDraft?.document ?? loaded?.document ?? empty);
    setSession(
      startSession(username, id, document, {
        base: { version: base, text },
        text: draft.data ? printExact(draft.data.document) : text,
        atMs: latestDraft?.changedMs,
      }),
    );
  }
  return { session, loaded, error: isNew ? draft.error : (workflow.error ?? draft.error ?? older.error) };
}
