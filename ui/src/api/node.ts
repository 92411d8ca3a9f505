import { queryOptions } from "@tanstack/react-query";
import { api, data } from "./client";

export const nodeQuery = queryOptions({
  queryKey: ["version"],
  queryFn: () => data(api.GET("/api/version")),
});
