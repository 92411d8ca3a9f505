import { useDebouncedValue, useInViewport } from "@mantine/hooks";
import { useIsFetching } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";

/** Required time in view. Longer while requests are pending, since their results may push it out of view. */
const STAYS_MS = { calm: 100, filling: 2_000 };

interface Props {
  /** The space reserved until it renders, in pixels. */
  height: number;
  /** Renders immediately, regardless of visibility. */
  isWanted?: boolean;
  children: ReactNode;
}

/** Renders its children, and thereby loads their data, once scrolled into view. */
export function InView({ height, isWanted = false, children }: Props) {
  const { ref, inViewport } = useInViewport<HTMLDivElement>();
  const isFilling = useIsFetching({ predicate: ({ state }) => state.data === undefined }) > 0;
  const [isSettled] = useDebouncedValue(inViewport, isFilling ? STAYS_MS.filling : STAYS_MS.calm);
  const [seen, setSeen] = useState(isWanted);
  if ((isSettled || isWanted) && !seen) setSeen(true);
  return seen ? children : <div ref={ref} style={{ minHeight: height }} />;
}
