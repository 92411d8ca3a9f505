import { Group } from "@mantine/core";
import type { LoadedWorkflow } from "../../api/workflows";
import { JsonText } from "../../forms/JsonText";
import { LinkAnchor } from "../../components/LinkAnchor";
import { workflowText } from "../../text/workflows";

const text = workflowText.text;

/** The published document as JSON, with a link to edit it in the editor. */
export function TextEdit({ loaded }: { loaded: LoadedWorkflow }) {
  return (
    <>
      <Group justify="flex-end">
        <LinkAnchor to="/workflows/$id/edit" params={{ id: loaded.view.id }} search={{ view: "text" }}>
          {text.edit}
        </LinkAnchor>
      </Group>
      <JsonText
        label={text.label}
        description={text.hint}
        value={loaded.text}
        readOnly
        title=""
        problems={[]}
      />
    </>
  );
}
