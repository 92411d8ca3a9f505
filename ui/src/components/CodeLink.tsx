import { Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { meQuery } from "../app/session";
import { LinkAnchor } from "./LinkAnchor";

/** An error code that links to its documentation. Logged-out users get no link. */
export function CodeLink({ code, children }: { code: string; children?: ReactNode }) {
  const { data: me } = useQuery(meQuery);
  if (!me) return <Text size="xs">{code}</Text>;
  return (
    <LinkAnchor size="sm" to="/errors/$code" params={{ code }}>
      {children ?? code}
    </LinkAnchor>
  );
}
