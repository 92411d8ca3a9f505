import { useNavigate, useParams } from "@tanstack/react-router";
import { useState } from "react";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Loading } from "../../components/Loaded";
import { Workbench } from "./Workbench";
import { endSession } from "./session";
import { useOpened } from "./useOpened";

/** The workflow editor page. */
export function EditorPage() {
  const { id } = useParams({ from: "/inside/workflows/$id/edit" });
  const [resetKey, setResetKey] = useState(0);
  return <EditorLoader key={`${id} ${resetKey}`} id={id} onReload={() => setResetKey(resetKey + 1)} />;
}

function EditorLoader({ id, onReload }: { id: string; onReload: () => void }) {
  const { session, loaded, error } = useOpened(id);
  const navigate = useNavigate();
  if (session) {
    const onRenamed = (name: string, node: string | undefined) => {
      endSession(session);
      void navigate({
        to: "/workflows/$id/edit",
        params: { id: name },
        search: node === undefined ? {} : { node },
        replace: true,
      });
    };
    return <Workbench session={session} loaded={loaded} onReload={onReload} onRenamed={onRenamed} />;
  }
  return error == null ? <Loading /> : <ErrorAlert error={error} retry={onReload} />;
}
