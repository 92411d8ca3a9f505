import { queryOptions } from "@tanstack/react-query";
import { api, data, csrfHeader, type Schemas } from "./client";

/**
 * Traces a message through a workflow version without side effects. `document` is the version as text, so
 * that its numbers are sent unchanged.
 */
export const traceQuery = (workflow: string, version: number, document: string, message: Schemas["Sample"]) =>
  queryOptions({
    queryKey: ["workflow", workflow, "trace", version, message],
    staleTime: Infinity,
    queryFn: () =>
      data(
        api.POST("/api/workflows/trace", {
          params: csrfHeader,
          body: `{"workflow": ${document}, "message": ${JSON.stringify(message)}}` as never,
          bodySerializer: (body: unknown) => body as string,
        }),
      ),
  });
