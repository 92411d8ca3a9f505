import { Code } from "@mantine/core";
import type { ReactNode } from "react";

/** A server message. Text in backticks is rendered as code, or by `code`. */
export function ServerMessage({
  children,
  code = (part, index) => <Code key={index}>{part}</Code>,
}: {
  children: string;
  code?: (part: string, index: number) => ReactNode;
}) {
  const parts = children.split("`");
  // An unmatched backtick is an ordinary character.
  if (parts.length % 2 === 0) return children;
  return parts.map((part, index) => (index % 2 === 1 ? code(part, index) : part));
}
