import { createTheme } from "@mantine/core";
import { text } from "../text/en";

/** The Mantine theme. Digits align in columns. */
export const theme = createTheme({
  primaryColor: "teal",
  // The shade on which white text meets the WCAG AA contrast ratio.
  primaryShade: 9,
  autoContrast: true,
  defaultRadius: "sm",
  cursorType: "pointer",
  fontFamily:
    'system-ui, -apple-system, "Segoe UI", Roboto, "Noto Sans", "Liberation Sans", "DejaVu Sans", sans-serif',
  fontFamilyMonospace:
    'ui-monospace, SFMono-Regular, Menlo, "Liberation Mono", "DejaVu Sans Mono", monospace',
  headings: {
    fontWeight: "600",
    sizes: { h1: { fontSize: "1.45rem" }, h2: { fontSize: "1.15rem" }, h3: { fontSize: "1rem" } },
  },
  components: {
    Button: { defaultProps: { size: "sm" } },
    // Wrap long lines instead of overflowing the viewport.
    Code: { styles: { root: { paddingInline: 4, overflowWrap: "anywhere" } } },
    // A menu must not contain focusable elements other than its items.
    Menu: { defaultProps: { withInitialFocusPlaceholder: false } },
    Modal: { styles: { title: { fontWeight: 600 } } },
    Drawer: { styles: { title: { fontWeight: 600 } } },
    Notification: { defaultProps: { closeButtonProps: { "aria-label": text.action.close } } },
    Tooltip: { defaultProps: { withArrow: true, events: { hover: true, focus: true, touch: true } } },
  },
});
