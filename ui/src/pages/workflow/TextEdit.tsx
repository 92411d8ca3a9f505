import { Group } from "@mantine/core";
import type { LoadedWorkflow } from "../../api/workflows";
import { JsonText } from "../../forms/JsonText";
import { LinkAnchor } from "../../components/LinkAnchor";
import { workflowText } from "../../text/workflows";

const text = workflowText.text;

/** The published document as JSON, with a link to edit it in the editor. */
export function TextEdit({ held }: { held: LoadedWorkflow }) {
  return (
    <>
      <Group justify="flex-end">
        <LinkAnchor to="/workflows/$id/edit" params={{ id: held.view.id }} search={{ view: "text" }}>
          {text.edit}
        </LinkAnchor>
      </Group>
      <JsonText
        label={text.label}
        description={text.hint}
        value={held.text}
        readOnly
        title=""
        problems={[]}
      />
    </>
  );
}
