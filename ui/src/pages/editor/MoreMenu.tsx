import { ActionIcon, Menu } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconDots } from "@tabler/icons-react";
import { useMutation } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { lazy, Suspense, useState } from "react";
import { deleteDraft } from "../../api/drafts";
import type { LoadedWorkflow } from "../../api/workflows";
import { DANGER } from "../../components/Action";
import { editorText } from "../../text/editor";
import type { EditorSearch } from "./search";
import { endSession, type EditSession } from "./session";

const Confirm = lazy(async () => ({ default: (await import("../../components/Confirm")).Confirm }));

const text = editorText.tool;

/** The menu of less common actions. */
export function MoreMenu({
  session,
  loaded,
  canEdit,
  search,
  onShow,
  onDiscarded,
}: {
  session: EditSession;
  loaded: LoadedWorkflow | undefined;
  canEdit: boolean;
  search: EditorSearch;
  onShow: (next: EditorSearch) => void;
  onDiscarded: () => void;
}) {
  const { id } = session;
  const navigate = useNavigate();
  const [isConfirming, setConfirming] = useState(false);
  const isText = search.view === "text";
  const discard = useMutation({
    mutationFn: async () => {
      await deleteDraft(id);
      endSession(session);
    },
    onSuccess: async () => {
      notifications.show({ message: editorText.discard.done });
      setConfirming(false);
      if (loaded) onDiscarded();
      else await navigate({ to: "/workflows" });
    },
  });
  return (
    <>
      <Menu position="bottom-end">
        <Menu.Target>
          <ActionIcon variant="default" size="lg" aria-label={text.more}>
            <IconDots size={18} />
          </ActionIcon>
        </Menu.Target>
        <Menu.Dropdown>
          <Menu.Item onClick={() => onShow({ settings: true })}>{text.settings}</Menu.Item>
          <Menu.Item onClick={() => onShow(isText ? {} : { view: "text" })}>
            {isText ? text.graphView : text.jsonView}
          </Menu.Item>
          {loaded && (
            <Menu.Item
              onClick={() =>
                void navigate({ to: "/workflows/$id", params: { id }, search: { tab: "versions" } })
              }
            >
              {text.versions}
            </Menu.Item>
          )}
          {canEdit && (
            <>
              <Menu.Divider />
              <Menu.Item color={DANGER} onClick={() => setConfirming(true)}>
                {editorText.discard.action}
              </Menu.Item>
            </>
          )}
        </Menu.Dropdown>
      </Menu>
      {isConfirming && (
        <Suspense>
          <Confirm
            title={editorText.discard.title}
            submit={editorText.discard.action}
            danger
            pending={discard.isPending}
            error={discard.error}
            onConfirm={() => discard.mutate()}
            onClose={() => setConfirming(false)}
          >
            {editorText.discard.text}
          </Confirm>
        </Suspense>
      )}
    </>
  );
}
