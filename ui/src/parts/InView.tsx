import { useDebouncedValue, useInViewport } from "@mantine/hooks";
import { useIsFetching } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";

/** So long it has to be in view; longer while answers are awaited, which may still push it out. */
const STAYS_MS = { calm: 100, filling: 2_000 };

interface Props {
  /** Room that is kept for it until then, in pixels. */
  height: number;
  /** Whether it was asked for, wherever it stands. */
  isWanted?: boolean;
  children: ReactNode;
}

/** Draws something, and asks for what it needs, once somebody has come to where it stands. */
export function InView({ height, isWanted = false, children }: Props) {
  const { ref, inViewport } = useInViewport<HTMLDivElement>();
  const isFilling = useIsFetching({ predicate: ({ state }) => state.data === undefined }) > 0;
  const [stays] = useDebouncedValue(inViewport, isFilling ? STAYS_MS.filling : STAYS_MS.calm);
  const [seen, setSeen] = useState(isWanted);
  if ((stays || isWanted) && !seen) setSeen(true);
  return seen ? children : <div ref={ref} style={{ minHeight: height }} />;
}
