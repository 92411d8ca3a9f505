import "@mantine/core/styles.css";
import "./app/app.css";

import { MantineProvider } from "@mantine/core";
import { MutationCache, noop, QueryCache, QueryClient, QueryClientProvider } from "@tanstack/react-query";
import { RouterProvider } from "@tanstack/react-router";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { asProblem } from "./api/problem";
import { createAppRouter } from "./app/router";
import { meQuery } from "./app/session";
import { theme } from "./app/theme";
import { Toasts } from "./app/Toasts";

/** On any request that finds the session expired, redirects to the login page and back. */
function onFailure(error: unknown): void {
  if (asProblem(error).status !== 401) return;
  const { pathname, href } = router.state.location;
  if (pathname === "/login" || pathname === "/setup") return;
  client.setQueryData(meQuery.queryKey, null);
  void router.navigate({ to: "/login", search: { to: href, expired: true } });
}

const client = new QueryClient({
  queryCache: new QueryCache({ onError: onFailure }),
  mutationCache: new MutationCache({ onError: onFailure }),
  defaultOptions: {
    queries: {
      staleTime: 5_000,
      // Error responses are final, but an unreachable node may come back.
      retry: (count, error) => asProblem(error).isUnreachable && count < 2,
      refetchOnWindowFocus: true,
    },
  },
});
const router = createAppRouter(client);

// Load the current user and the page in parallel. Consumers handle the errors.
client.query(meQuery).catch(noop);
const [routes] = router.getMatchedRoutes(window.location.pathname);
for (const route of routes) router.loadRouteChunk(route)?.catch(noop);

const rootElement = document.getElementById("root");
if (!rootElement) throw new Error("the page has no root element");
createRoot(rootElement).render(
  <StrictMode>
    <MantineProvider theme={theme} defaultColorScheme="auto">
      <Toasts />
      <QueryClientProvider client={client}>
        <RouterProvider router={router} />
      </QueryClientProvider>
    </MantineProvider>
  </StrictMode>,
);
