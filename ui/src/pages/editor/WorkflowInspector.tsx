import { Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import { connectionsQuery } from "../../api/connections";
import type { ProblemAt } from "../../api/problem";
import { withGovernance } from "../../editor/governance";
import { settingsOf, withSettings, workflowSchema } from "../../editor/settings";
import { isObject } from "../../format/exact";
import { ObjectField } from "../../forms/containers";
import { FormContext } from "../../forms/Field";
import { editorText as text } from "../../text/editor";
import { GovernanceFields } from "./GovernanceFields";
import { Inspector } from "./Inspector";
import type { EditSession } from "./session";
import type { DraftView } from "./useGraph";
import { useRequestedFocus } from "./useRequestedFocus";
import type { WorkbenchState } from "./useWorkbench";

/** Maximum sinks offered as the dead-letter sink. */
const SINKS = { page: 1, limit: 200 } as const;

interface Props {
  readonly session: EditSession;
  readonly workbench: WorkbenchState;
  readonly view: DraftView;
  readonly problems: readonly ProblemAt[];
  readonly readOnly: boolean;
}

/** The side panel for the workflow's settings. */
export function WorkflowInspector({ session, workbench, view, problems, readOnly }: Props) {
  const containerRef = useRequestedFocus(workbench, "");
  const { data: sinks } = useQuery(connectionsQuery("sinks", SINKS));
  const { nodes } = view.graph;
  const schema = useMemo(() => {
    const isUsed = (id: string) => nodes.some((node) => node.type === "sink" && node.ref_id === id);
    return workflowSchema(sinks?.data.map(({ id }) => id).filter((id) => !isUsed(id)) ?? []);
  }, [sinks, nodes]);
  const { edit } = session.draft.getState();
  return (
    <Inspector
      title={
        <Title order={2} fz="md" style={{ flex: 1 }}>
          {text.tool.settings}
        </Title>
      }
      onRemove={undefined}
      onClose={workbench.close}
    >
      <div ref={containerRef}>
        <FormContext value={{ root: schema, problems, readOnly }}>
          <ObjectField
            schema={schema}
            label={text.tool.settings}
            pointer=""
            value={settingsOf(view.document)}
            onChange={(next) =>
              edit((document) => withSettings(document, isObject(next) ? next : {}), "settings")
            }
          />
        </FormContext>
        <GovernanceFields
          document={view.document}
          problems={problems}
          readOnly={readOnly}
          onChange={(next) => edit((document) => withGovernance(document, next), "settings")}
        />
      </div>
    </Inspector>
  );
}
