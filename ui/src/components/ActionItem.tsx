import { Menu } from "@mantine/core";
import type { ReactNode } from "react";
import { useCan } from "../app/session";
import type { Action } from "./Action";

/** The menu item equivalent of `ActionButton`. */
export function ActionItem({
  operation,
  onClick,
  children,
  ...props
}: Action & { color?: string; leftSection?: ReactNode }) {
  const can = useCan()(operation);
  if (!can) return null;
  return (
    <Menu.Item {...props} onClick={onClick}>
      {children}
    </Menu.Item>
  );
}
