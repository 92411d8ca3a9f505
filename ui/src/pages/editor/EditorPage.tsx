import { useNavigate, useParams } from "@tanstack/react-router";
import { useState } from "react";
import { Failure } from "../../parts/Failure";
import { Loading } from "../../parts/Loaded";
import { Bench } from "./Bench";
import { end } from "./session";
import { useOpened } from "./useOpened";

/** The workflow editor page. */
export function EditorPage() {
  const { id } = useParams({ from: "/inside/workflows/$id/edit" });
  const [round, setRound] = useState(0);
  return <Opening key={`${id} ${round}`} id={id} onAgain={() => setRound(round + 1)} />;
}

function Opening({ id, onAgain }: { id: string; onAgain: () => void }) {
  const { session, held, error } = useOpened(id);
  const navigate = useNavigate();
  if (session) {
    const onNamed = (name: string) => {
      end(session);
      void navigate({ to: "/workflows/$id/edit", params: { id: name }, replace: true });
    };
    return <Bench session={session} held={held} onAgain={onAgain} onNamed={onNamed} />;
  }
  return error == null ? <Loading /> : <Failure error={error} retry={onAgain} />;
}
