import { Said } from "../parts/Said";
import { text } from "../text/en";

/** Shows the ID that will be derived from a name. */
export function NewId({ id }: { id: string }) {
  return <Said>{text.newId(id)}</Said>;
}
