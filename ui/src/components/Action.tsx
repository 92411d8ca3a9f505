import { Button, Menu, Tooltip, type ButtonProps } from "@mantine/core";
import type { ReactNode } from "react";
import { useCan } from "../app/session";
import { text } from "../text/en";

interface Action {
  /** The required API operation. */
  readonly operation: string;
  /** The minimum role for the operation. */
  readonly role?: string;
  readonly onClick: () => void;
  readonly children: ReactNode;
}

/** A button for an operation. Without permission it shows the required role and stays keyboard accessible. */
export function ActionButton({
  operation,
  role = "Editor",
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
  if (can) {
    return (
      <Button {...props} {...(onClick ? { onClick } : {})}>
        {children}
      </Button>
    );
  }
  return (
    <Tooltip label={text.state.requiresRole(role)}>
      <Button {...props} data-disabled aria-disabled onClick={(event) => event.preventDefault()}>
        {children}
      </Button>
    </Tooltip>
  );
}

/** The color of destructive menu items, readable on the menu background. */
export const DANGER = "var(--mantine-color-red-text)";

/** The menu item equivalent of `ActionButton`. */
export function ActionItem({
  operation,
  role = "Editor",
  onClick,
  children,
  ...props
}: Action & { color?: string; leftSection?: ReactNode }) {
  const can = useCan()(operation);
  return (
    <Menu.Item
      {...props}
      {...(can ? { onClick } : { "data-disabled": true, "aria-disabled": true, closeMenuOnClick: false })}
    >
      {children}
      {!can && ` (${text.state.requiresRole(role)})`}
    </Menu.Item>
  );
}
