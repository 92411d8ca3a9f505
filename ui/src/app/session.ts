import { queryOptions, useQuery, useQueryClient } from "@tanstack/react-query";
import { api, data, csrfHeader, setCsrf, type Schemas } from "../api/client";
import { asProblem } from "../api/problem";
import { closeStream } from "./live";

export type Me = Schemas["Me"];

/** The current user, or `null` if not logged in. */
export const meQuery = queryOptions({
  queryKey: ["me"],
  staleTime: 60_000,
  queryFn: async (): Promise<Me | null> => {
    try {
      const me = await data(api.GET("/api/me"));
      setCsrf(me.csrf_token);
      return me;
    } catch (error) {
      if (asProblem(error).status === 401) return null;
      throw error;
    }
  },
});

/** Whether the first administrator still has to be created. */
export const setupQuery = queryOptions({
  queryKey: ["setup"],
  queryFn: () => data(api.GET("/api/setup")),
});

/** The current user, on pages that require a login. */
export function useMe(): Me {
  const { data: me } = useQuery(meQuery);
  if (!me) throw new Error("this page requires a login");
  return me;
}

/**
 * Checks whether the user can perform an operation. One server response drives buttons, menus, shortcuts and
 * routes.
 */
export function useCan(): (operation: string) => boolean {
  const { data: me } = useQuery(meQuery);
  return (operation) => me?.capabilities.includes(operation) ?? false;
}

/** Ends the session and clears its cached data. */
export function useLogOut(): () => Promise<void> {
  const client = useQueryClient();
  return async () => {
    await data(api.POST("/api/logout", { params: csrfHeader }));
    closeStream();
    setCsrf("");
    client.clear();
  };
}
