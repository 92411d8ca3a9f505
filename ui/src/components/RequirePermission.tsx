import { Alert } from "@mantine/core";
import { IconLock } from "@tabler/icons-react";
import type { ReactNode } from "react";
import { useCan } from "../app/session";
import { text } from "../text/en";

/** Renders its children if the user has permission, and otherwise shows the required role. */
export function RequirePermission({
  operation,
  role,
  children,
}: {
  operation: string;
  role: string;
  children: ReactNode;
}) {
  const can = useCan();
  if (can(operation)) return children;
  return (
    <Alert color="gray" icon={<IconLock />} title={text.state.denied}>
      {text.state.deniedHint(role)}
    </Alert>
  );
}
