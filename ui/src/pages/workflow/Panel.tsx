import { CloseButton, Group, Paper, Title } from "@mantine/core";
import { useEffect, useRef, type ReactNode } from "react";
import { text } from "../../text/en";

const canFocus = (element: Element | null): element is HTMLElement | SVGElement =>
  element instanceof HTMLElement || element instanceof SVGElement;

/** A panel next to the graph, never over it. It takes focus when opened and restores it on Esc. */
export function Panel({
  title,
  onClose,
  children,
}: {
  title: string;
  onClose: () => void;
  children: ReactNode;
}) {
  const containerRef = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const before = document.activeElement;
    // When opened from a link, scroll it into view: on a phone it is below the graph.
    if (before === document.body || !canFocus(before)) {
      const top = containerRef.current?.getBoundingClientRect().top ?? 0;
      if (top > window.innerHeight) containerRef.current?.scrollIntoView({ block: "center" });
      return;
    }
    containerRef.current?.focus();
    return () => before.focus({ preventScroll: true });
  }, []);
  return (
    <Paper
      ref={containerRef}
      component="aside"
      withBorder
      p="sm"
      tabIndex={-1}
      aria-label={title}
      data-testid="panel"
      onKeyDown={(event) => {
        if (event.key === "Escape") onClose();
      }}
    >
      <Group justify="space-between" wrap="nowrap" mb="xs" align="flex-start">
        <Title order={2} fz="md" style={{ overflowWrap: "anywhere" }}>
          {title}
        </Title>
        <CloseButton onClick={onClose} aria-label={text.action.close} />
      </Group>
      {children}
    </Paper>
  );
}
