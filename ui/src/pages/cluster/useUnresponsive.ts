import { useDocumentVisibility } from "@mantine/hooks";
import { useEffect, useState } from "react";

/** Time without a response before the node is reported unresponsive: three seconds, minus time to render. */
export const UNRESPONSIVE_MS = 2_600;

/** Whether the node has been unresponsive for too long while the page was visible. */
export function useUnresponsive(respondedAtMs: number): boolean {
  const isVisible = useDocumentVisibility() === "visible";
  const [timedOutAt, setTimedOutAt] = useState<number>();
  useEffect(() => {
    // Polling pauses while the page is hidden, so count from when it becomes visible.
    if (!isVisible || respondedAtMs === 0) return;
    const timer = setTimeout(() => setTimedOutAt(respondedAtMs), UNRESPONSIVE_MS);
    return () => clearTimeout(timer);
  }, [isVisible, respondedAtMs]);
  return isVisible && timedOutAt !== undefined && timedOutAt === respondedAtMs;
}
