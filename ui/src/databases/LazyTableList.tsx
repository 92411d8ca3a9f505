import { lazy, Suspense, type ComponentProps } from "react";
import { Loading } from "../components/Loaded";

const TableList = lazy(async () => ({ default: (await import("./TableList")).TableList }));

/** A `TableList` whose code is loaded only once there are tables to list. */
export function LazyTableList(props: ComponentProps<typeof TableList>) {
  return (
    <Suspense fallback={<Loading />}>
      <TableList {...props} />
    </Suspense>
  );
}
