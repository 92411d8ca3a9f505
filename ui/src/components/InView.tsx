import { useDebouncedValue, useInViewport } from "@mantine/hooks";
import { useIsFetching } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";

/** Required time in view. Longer while requests are pending, since their results may push it out of view. */
const DWELL_MS = { idle: 100, loading: 2_000 };

interface Props {
  /** The space reserved until it renders, in pixels. */
  height: number;
  /** Renders immediately, regardless of visibility. */
  eager?: boolean;
  children: ReactNode;
}

/** Renders its children, and thereby loads their data, once scrolled into view. */
export function InView({ height, eager = false, children }: Props) {
  const { ref, inViewport } = useInViewport<HTMLDivElement>();
  const isLoading = useIsFetching({ predicate: ({ state }) => state.data === undefined }) > 0;
  const [isSettled] = useDebouncedValue(inViewport, isLoading ? DWELL_MS.loading : DWELL_MS.idle);
  const [seen, setSeen] = useState(eager);
  if ((isSettled || eager) && !seen) setSeen(true);
  return seen ? children : <div ref={ref} style={{ minHeight: height }} />;
}
