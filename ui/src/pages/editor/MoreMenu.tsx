import { Menu } from "@mantine/core";
import { useDisclosure } from "@mantine/hooks";
import { notifications } from "@mantine/notifications";
import { useMutation } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { lazy, Suspense, useEffect, useState, type ReactElement } from "react";
import { deleteDraft } from "../../api/drafts";
import type { LoadedWorkflow } from "../../api/workflows";
import { DANGER } from "../../components/Action";
import { editorText } from "../../text/editor";
import type { EditorSearch } from "./search";
import { endSession, type EditSession } from "./session";

const Confirm = lazy(async () => ({ default: (await import("../../components/Confirm")).Confirm }));

const text = editorText.tool;

/** The menu of less common actions. It opens when it mounts; see `LazyMoreMenu`. */
export function MoreMenu({
  button,
  session,
  loaded,
  canEdit,
  search,
  onShow,
  onDiscarded,
}: {
  button: ReactElement;
  session: EditSession;
  loaded: LoadedWorkflow | undefined;
  canEdit: boolean;
  search: EditorSearch;
  onShow: (next: EditorSearch) => void;
  onDiscarded: () => void;
}) {
  const { id } = session;
  const navigate = useNavigate();
  const [isOpen, { open, close }] = useDisclosure(false);
  // A menu that starts open would not return the focus to its button.
  useEffect(open, [open]);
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
      <Menu position="bottom-end" opened={isOpen} onOpen={open} onClose={close}>
        <Menu.Target>{button}</Menu.Target>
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
