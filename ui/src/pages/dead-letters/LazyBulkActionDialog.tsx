import { lazy, Suspense, type ComponentProps } from "react";

const BulkActionDialog = lazy(async () => ({
  default: (await import("./BulkActionDialog")).BulkActionDialog,
}));

/** A `BulkActionDialog` whose code is loaded when it opens. */
export function LazyBulkActionDialog(props: ComponentProps<typeof BulkActionDialog>) {
  return (
    <Suspense>
      <BulkActionDialog {...props} />
    </Suspense>
  );
}
