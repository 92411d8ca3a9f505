import { Paper, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { connectionsQuery } from "../../api/connections";
import { describeNode } from "../../canvas/appearance";
import { connectionError, type Graph } from "../../editor/graph";
import { itemsAllowedAt, connectionItem, type PaletteItem } from "../../editor/kinds";
import { editorText } from "../../text/editor";
import { Choices, Picker } from "./Picker";
import type { WorkbenchState } from "./useWorkbench";

const text = editorText.add;

/** Maximum saved sources and sinks offered. The step settings can search all of them. */
const SAVED = { page: 1, limit: 50 } as const;

/** Shows the step picker where the user pressed `+`, or the source picker in an empty graph. */
export function AddStep({
  graph,
  items,
  workbench,
}: {
  graph: Graph;
  items: readonly PaletteItem[];
  workbench: WorkbenchState;
}) {
  const { picker, setPicker, actions, editing } = workbench;
  const isEmpty = graph.nodes.length === 0;
  const direction = isEmpty ? "source" : "sink";
  const { data: saved } = useQuery({
    ...connectionsQuery(`${direction}s`, SAVED),
    enabled: isEmpty || picker !== undefined,
  });
  const all = [...items, ...(saved?.data.map((item) => connectionItem(direction, item)) ?? [])];
  const close = () => setPicker(undefined);
  if (isEmpty) {
    return (
      <Paper className="first-choice" withBorder p="md">
        <Title order={2} fz="lg" mb="xs">
          {text.first}
        </Title>
        <Choices
          label={text.first}
          items={itemsAllowedAt(all, "first")}
          targets={[]}
          onSelectItem={(item) => actions.add(item, undefined)}
          onSelectTarget={close}
          onClose={close}
        />
      </Paper>
    );
  }
  if (!picker) return null;
  const { insertionPoint, anchor, isConnecting } = picker;
  const start = insertionPoint && "from" in insertionPoint ? insertionPoint : undefined;
  const targets = start
    ? graph.nodes.filter((node) => connectionError(graph, { ...start, to: node.id }) === undefined)
    : [];
  const title = start ? (isConnecting ? text.connect(start.from) : text.after(start.from)) : text.between;
  return (
    <Picker
      anchor={anchor}
      title={title}
      hint={targets.length > 0 ? text.click : undefined}
      items={isConnecting ? [] : itemsAllowedAt(all, start ? "after" : "between")}
      targets={targets.map((node) => ({
        id: node.id,
        type: node.type,
        description: describeNode(node) || node.type,
      }))}
      onSelectItem={(item) => actions.add(item, insertionPoint)}
      onSelectTarget={(to) => {
        if (start) editing.onConnect({ ...start, to });
      }}
      onClose={close}
    />
  );
}
