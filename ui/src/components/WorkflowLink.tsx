import type { AnchorProps } from "@mantine/core";
import { useNameOf } from "../app/names";
import { LinkAnchor } from "./LinkAnchor";

type Props = { id: string } & Pick<AnchorProps, "size" | "fw" | "c" | "inherit" | "underline">;

/** A link to a workflow, labeled with its name. */
export function WorkflowLink({ id, ...props }: Props) {
  const nameOf = useNameOf();
  return (
    <LinkAnchor to="/workflows/$id" params={{ id }} title={id} {...props}>
      {nameOf("workflow", id)}
    </LinkAnchor>
  );
}
