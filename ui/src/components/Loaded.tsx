import { Skeleton, Stack, VisuallyHidden } from "@mantine/core";
import { useTimeout } from "@mantine/hooks";
import type { UseQueryResult } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import { text } from "../text/en";
import { ErrorAlert } from "./ErrorAlert";

/** Renders a query's result. On error, previous data stays visible below the error. */
export function Loaded<T>({
  query,
  children,
}: {
  query: UseQueryResult<T>;
  children: (data: T) => ReactNode;
}) {
  const retry = () => void query.refetch();
  if (query.data !== undefined) {
    return (
      <>
        {query.error && <ErrorAlert error={query.error} retry={retry} />}
        {children(query.data)}
      </>
    );
  }
  return query.error ? <ErrorAlert error={query.error} retry={retry} /> : <Loading />;
}

/** A skeleton, shown after a delay so that fast responses do not flash. */
export function Loading() {
  const [shown, setShown] = useState(false);
  useTimeout(() => setShown(true), 300, { autoInvoke: true });
  return (
    <Stack gap="xs" mih={180} aria-busy>
      <VisuallyHidden role="status">{text.state.loading}</VisuallyHidden>
      {shown && [90, 75, 82, 60].map((width) => <Skeleton key={width} h={28} w={`${width}%`} />)}
    </Stack>
  );
}
