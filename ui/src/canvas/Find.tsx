import { ActionIcon, Popover, Tooltip } from "@mantine/core";
import { IconSearch } from "@tabler/icons-react";
import { useReactFlow } from "@xyflow/react";
import { lazy, Suspense } from "react";
import type { Graph } from "../editor/graph";
import { NODE_HEIGHT, NODE_WIDTH, positionOf } from "../editor/layout";
import { canvasText as text } from "../text/canvas";

const FindField = lazy(() => import("./FindField").then((module) => ({ default: module.FindField })));

/** Minimum zoom for a search result. */
const MIN_ZOOM = 0.8;

/** Finds a node by ID or description and navigates to it. */
export function Find({
  graph,
  opened,
  onChange,
  onFound,
}: {
  graph: Graph;
  opened: boolean;
  onChange: (opened: boolean) => void;
  onFound: (id: string) => void;
}) {
  const flow = useReactFlow();
  const goToNode = (id: string | null) => {
    const node = graph.nodes.find((node) => node.id === id);
    const position = node && positionOf(node);
    if (!position) return;
    onChange(false);
    const zoom = Math.max(MIN_ZOOM, flow.getZoom());
    void flow
      .setCenter(position.x + NODE_WIDTH / 2, position.y + NODE_HEIGHT / 2, { zoom })
      .then(() => onFound(node.id));
  };
  return (
    <Popover opened={opened} onChange={onChange} position="top-start" trapFocus>
      <Popover.Target>
        <Tooltip label={text.find} disabled={opened}>
          <ActionIcon
            variant="default"
            size="lg"
            aria-label={text.find}
            aria-expanded={opened}
            onClick={() => onChange(!opened)}
          >
            <IconSearch size={18} aria-hidden />
          </ActionIcon>
        </Tooltip>
      </Popover.Target>
      <Popover.Dropdown p="xs">
        <Suspense>{opened && <FindField graph={graph} onChange={goToNode} />}</Suspense>
      </Popover.Dropdown>
    </Popover>
  );
}
