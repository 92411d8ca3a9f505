import { Button, type ButtonProps } from "@mantine/core";
import type { ReactNode } from "react";
import { useCan } from "../app/session";

export interface Action {
  /** The required API operation. */
  readonly operation: string;
  readonly onClick: () => void;
  readonly children: ReactNode;
}

/** A button for an operation. Users without permission do not see it. */
export function ActionButton({
  operation,
  onClick,
  children,
  ...props
}: Omit<Action, "onClick"> &
  ButtonProps & { "aria-label"?: string; "aria-pressed"?: boolean } & (
    | { readonly onClick: () => void }
    // Submits the enclosing form.
    | { readonly type: "submit"; readonly onClick?: undefined }
  )) {
  const can = useCan()(operation);
  if (!can) return null;
  return (
    <Button {...props} {...(onClick ? { onClick } : {})}>
      {children}
    </Button>
  );
}

/** The color of destructive menu items, readable on the menu background. */
export const DANGER = "var(--mantine-color-red-text)";
