import { ServerMessage } from "../components/ServerMessage";
import { text } from "../text/en";

/** Shows the ID that will be derived from a name. */
export function NewId({ id }: { id: string }) {
  return <ServerMessage>{text.newId(id)}</ServerMessage>;
}
