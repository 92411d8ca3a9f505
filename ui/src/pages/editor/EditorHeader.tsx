import { Alert, Anchor, Text, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useEffect, type ReactNode } from "react";
import { otherDraftsQuery } from "../../api/drafts";
import { versionsQuery, type LoadedWorkflow } from "../../api/workflows";
import { useNow, useZone } from "../../app/clock";
import { useCan } from "../../app/session";
import { useSummarized } from "../../app/summaries";
import { ago, clock } from "../../format/time";
import { WorkflowLink } from "../../components/WorkflowLink";
import { HealthBadge } from "../../status/HealthBadge";
import { editorText } from "../../text/editor";
import { text as base } from "../../text/en";
import type { EditSession } from "./session";

const text = editorText.status;

/** Shows the draft state, the live version and the workflow's status. None is inferred from another. */
export function EditorHeader({
  session,
  loaded,
  isDirty,
  changes,
  onChanges,
  children,
}: {
  session: EditSession;
  loaded: LoadedWorkflow | undefined;
  /** Whether the last change has not reached the server yet. */
  isDirty: boolean;
  /** The number of unpublished changes. */
  changes: number | undefined;
  onChanges: () => void;
  children: ReactNode;
}) {
  const { id } = session;
  useEffect(() => {
    document.title = `${editorText.title(id)} · ${base.product}`;
  }, [id]);
  return (
    <header className="workbench-head">
      <Title order={1} fz="lg" style={{ overflowWrap: "anywhere" }}>
        {loaded ? <WorkflowLink id={id} c="inherit" inherit fw={600} underline="hover" /> : id}
      </Title>
      <div className="workbench-facts" data-testid="facts">
        <DraftStatus session={session} isDirty={isDirty} />
        <Text size="sm" span aria-hidden>
          ·
        </Text>
        {loaded ? <LiveVersion loaded={loaded} /> : <Text size="sm">{text.never}</Text>}
        {changes !== undefined && (
          <Anchor component="button" type="button" size="sm" fw={600} onClick={onChanges}>
            {text.changes(changes)}
          </Anchor>
        )}
        <OtherDrafts id={id} />
      </div>
      <div className="workbench-actions">{children}</div>
    </header>
  );
}

/** Whether the draft is saved, as confirmed by the server (D3). */
function DraftStatus({ session, isDirty }: { session: EditSession; isDirty: boolean }) {
  const { atMs, error } = session.saved();
  const now = useNow();
  const statusText = error
    ? text.failed
    : isDirty
      ? text.saving
      : atMs === undefined
        ? text.clean
        : `${text.saved} ${ago(atMs, Math.max(now, atMs))}`;
  return (
    <Text size="sm" {...(error ? { fw: 600, c: "red" } : {})} role="status" data-testid="draft">
      {statusText}
    </Text>
  );
}

/** The live version, its start time and its status. */
function LiveVersion({ loaded }: { loaded: LoadedWorkflow }) {
  const { view } = loaded;
  const [summarized] = useSummarized([view]);
  const zone = useZone((state) => state.zone);
  const status = view.active ? (summarized?.metrics?.status ?? view.status) : undefined;
  const liveVersion = status?.version;
  const since = status?.since_ms;
  return (
    <>
      <Text size="sm" data-testid="live">
        {liveVersion == null ? (
          text.notLive(view.version)
        ) : (
          <>
            {text.live(liveVersion)} {since == null ? "–" : clock(since, zone)}
          </>
        )}
      </Text>
      <Text size="sm" span aria-hidden>
        ·
      </Text>
      {summarized && <HealthBadge health={summarized.statusSummary.health} />}
    </>
  );
}

/** Other users with a draft. Their changes go live only when they publish (D4). */
function OtherDrafts({ id }: { id: string }) {
  const can = useCan()("listOthersDrafts");
  const { data: others = [] } = useQuery({ ...otherDraftsQuery(id), enabled: can });
  if (others.length === 0) return null;
  return (
    <Text size="sm" c="dimmed" data-testid="others">
      {text.otherDrafts(others.map((item) => item.user).join(", "))}
    </Text>
  );
}

/** Warns that a newer version was published after this draft was started. */
export function NewerVersionNotice({ session, loaded }: { session: EditSession; loaded: LoadedWorkflow }) {
  const { base: baseVersion } = session.saved();
  const { data: versions } = useQuery(versionsQuery(loaded.view.id, loaded.view.version));
  if (baseVersion.text === loaded.text) return null;
  const author = versions?.data.find((item) => item.version === loaded.view.version)?.author ?? "";
  return (
    <Alert color="yellow" p="xs" radius={0} data-testid="newer">
      {text.newer(loaded.view.version, author)}
    </Alert>
  );
}
