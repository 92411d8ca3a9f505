import { Paper, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { connectionsQuery } from "../../api/connections";
import { describeNode } from "../../canvas/appearance";
import { connectionError, type Graph } from "../../editor/graph";
import { fits, ofConnection, type PaletteItem } from "../../editor/kinds";
import { editorText } from "../../text/editor";
import { Choices, Picker } from "./Picker";
import type { WorkbenchState } from "./useWorkbench";

const text = editorText.add;

/** Maximum saved sources and sinks offered. The step settings can search all of them. */
const SAVED = { page: 1, limit: 50 } as const;

/** Shows the step picker where the user pressed `+`, or the source picker in an empty graph. */
export function AddStep({
  graph,
  kinds,
  workbench,
}: {
  graph: Graph;
  kinds: readonly PaletteItem[];
  workbench: WorkbenchState;
}) {
  const { asked, setAsked, actions, editing } = workbench;
  const isEmpty = graph.nodes.length === 0;
  const direction = isEmpty ? "source" : "sink";
  const { data: saved } = useQuery({
    ...connectionsQuery(`${direction}s`, SAVED),
    enabled: isEmpty || asked !== undefined,
  });
  const all = [...kinds, ...(saved?.data.map((each) => ofConnection(direction, each)) ?? [])];
  const close = () => setAsked(undefined);
  if (isEmpty) {
    return (
      <Paper className="first-choice" withBorder p="md">
        <Title order={2} fz="lg" mb="xs">
          {text.first}
        </Title>
        <Choices
          label={text.first}
          kinds={fits(all, "first")}
          targets={[]}
          onKind={(kind) => void actions.add(kind, undefined)}
          onTarget={close}
          onClose={close}
        />
      </Paper>
    );
  }
  if (!asked) return null;
  const { spot, at, isWire } = asked;
  const from = spot && "from" in spot ? spot : undefined;
  const targets = from
    ? graph.nodes.filter((node) => connectionError(graph, { ...from, to: node.id }) === undefined)
    : [];
  const title = from ? (isWire ? text.connect(from.from) : text.after(from.from)) : text.between;
  return (
    <Picker
      at={at}
      title={title}
      hint={targets.length > 0 ? text.click : undefined}
      kinds={isWire ? [] : fits(all, from ? "after" : "between")}
      targets={targets.map((node) => ({
        id: node.id,
        type: node.type,
        line: describeNode(node) || node.type,
      }))}
      onKind={(kind) => void actions.add(kind, spot)}
      onTarget={(to) => {
        if (from) editing.onConnect({ ...from, to });
      }}
      onClose={close}
    />
  );
}
