import { ActionIcon, Tooltip } from "@mantine/core";
import { IconFocusCentered, IconZoomIn, IconZoomOut } from "@tabler/icons-react";
import { Panel, useReactFlow } from "@xyflow/react";
import type { ReactNode } from "react";
import { canvasText as text } from "../text/canvas";
import { FIT_ALL } from "./sizes";

/** Zoom in, zoom out and fit view, plus any buttons that the page adds. */
export function ZoomButtons({ children }: { children?: ReactNode }) {
  const flow = useReactFlow();
  const buttons = [
    { label: text.zoomIn, icon: IconZoomIn, onClick: () => flow.zoomIn() },
    { label: text.zoomOut, icon: IconZoomOut, onClick: () => flow.zoomOut() },
    { label: text.fit, icon: IconFocusCentered, onClick: () => flow.fitView(FIT_ALL) },
  ];
  return (
    <Panel position="bottom-left">
      <ActionIcon.Group>
        {buttons.map(({ label, icon: Icon, onClick }) => (
          <Tooltip key={label} label={label}>
            <ActionIcon variant="default" size="lg" aria-label={label} onClick={() => void onClick()}>
              <Icon size={18} aria-hidden />
            </ActionIcon>
          </Tooltip>
        ))}
        {children}
      </ActionIcon.Group>
    </Panel>
  );
}
