import type { QueryClient } from "@tanstack/react-query";
import {
  createRootRouteWithContext,
  createRoute,
  createRouter,
  lazyRouteComponent,
  Outlet,
  redirect,
} from "@tanstack/react-router";
import { auditSearch } from "../pages/audit/search";
import { clusterSearch } from "../pages/cluster/search";
import { deadLetterSearch } from "../pages/dead-letters/search";
import { readEditorSearch } from "../pages/editor/search";
import { logSearch } from "../pages/logs/search";
import { readListSearch, readFilterSearch } from "../forms/list-search";
import { historySearch } from "../history/range";
import { readWorkflowSearch } from "../pages/workflow/search";
import { ErrorAlert } from "../components/ErrorAlert";
import { Loading } from "../components/Loaded";
import { usersSearch } from "../pages/users/search";
import { settingsSearch } from "../pages/settings/search";
import { returnPath } from "./returnPath";
import { meQuery, setupQuery } from "./session";
import { Shell } from "./Shell";

interface Context {
  client: QueryClient;
}

const root = createRootRouteWithContext<Context>()({ component: Outlet });

const text = (value: unknown): string | undefined =>
  typeof value === "string" && value !== "" ? value : undefined;

const setup = createRoute({
  getParentRoute: () => root,
  path: "/setup",
  component: lazyRouteComponent(() => import("../pages/setup/SetupPage"), "SetupPage"),
});

const login = createRoute({
  getParentRoute: () => root,
  path: "/login",
  validateSearch: (
    search,
  ): { to?: string | undefined; expired?: true | undefined; refused?: string | undefined } => {
    const to = text(search["to"]);
    return {
      // Accept only same-origin paths, to prevent open redirects. Always set the key, or the router keeps the
      // raw value.
      to: returnPath(to),
      expired: search["expired"] ? true : undefined,
      refused: text(search["refused"]),
    };
  },
  component: lazyRouteComponent(() => import("../pages/login/LoginPage"), "LoginPage"),
});

/** All child routes require a login. */
const authenticated = createRoute({
  getParentRoute: () => root,
  id: "inside",
  component: Shell,
  beforeLoad: async ({ context: { client }, location }) => {
    const me = await client.query({ ...meQuery, staleTime: "static" });
    if (me) return;
    const { needed } = await client.query(setupQuery);
    if (needed) throw redirect({ to: "/setup" });
    throw redirect({ to: "/login", search: { to: location.href } });
  },
});

const dashboard = createRoute({
  getParentRoute: () => authenticated,
  path: "/",
  validateSearch: historySearch,
  component: lazyRouteComponent(() => import("../pages/dashboard/DashboardPage"), "DashboardPage"),
});

const deadLetters = createRoute({
  getParentRoute: () => authenticated,
  path: "/dead-letters",
  validateSearch: deadLetterSearch,
  component: lazyRouteComponent(() => import("../pages/dead-letters/DeadLettersPage"), "DeadLettersPage"),
});

const alerts = createRoute({
  getParentRoute: () => authenticated,
  path: "/alerts",
  component: lazyRouteComponent(() => import("../pages/alerts/AlertsPage"), "AlertsPage"),
});

const savedConnections = createRoute({
  getParentRoute: () => authenticated,
  path: "/connections",
  component: lazyRouteComponent(
    () => import("../pages/saved-connections/SavedConnectionsPage"),
    "SavedConnectionsPage",
  ),
});

const logs = createRoute({
  getParentRoute: () => authenticated,
  path: "/logs",
  validateSearch: logSearch,
  component: lazyRouteComponent(() => import("../pages/logs/LogsPage"), "LogsPage"),
});

const cluster = createRoute({
  getParentRoute: () => authenticated,
  path: "/cluster",
  validateSearch: clusterSearch,
  component: lazyRouteComponent(() => import("../pages/cluster/ClusterPage"), "ClusterPage"),
});

const audit = createRoute({
  getParentRoute: () => authenticated,
  path: "/audit",
  validateSearch: auditSearch,
  component: lazyRouteComponent(() => import("../pages/audit/AuditPage"), "AuditPage"),
});

const users = createRoute({
  getParentRoute: () => authenticated,
  path: "/people",
  validateSearch: usersSearch,
  component: lazyRouteComponent(() => import("../pages/users/UsersPage"), "UsersPage"),
});

const profile = createRoute({
  getParentRoute: () => authenticated,
  path: "/profile",
  validateSearch: (search): { tokens?: "all" | undefined } => ({
    tokens: search["tokens"] === "all" ? "all" : undefined,
  }),
  component: lazyRouteComponent(() => import("../pages/profile/ProfilePage"), "ProfilePage"),
});

const settings = createRoute({
  getParentRoute: () => authenticated,
  path: "/settings",
  validateSearch: settingsSearch,
  component: lazyRouteComponent(() => import("../pages/settings/SettingsPage"), "SettingsPage"),
});

const workflows = createRoute({
  getParentRoute: () => authenticated,
  path: "/workflows",
  validateSearch: (search) => readFilterSearch("workflows", search),
  component: lazyRouteComponent(() => import("../pages/workflows/WorkflowsPage"), "WorkflowsPage"),
});

const workflowImport = createRoute({
  getParentRoute: () => authenticated,
  path: "/workflows/import",
  component: lazyRouteComponent(() => import("../pages/workflows/ImportPage"), "ImportPage"),
});

const workflow = createRoute({
  getParentRoute: () => authenticated,
  path: "/workflows/$id",
  validateSearch: readWorkflowSearch,
  component: lazyRouteComponent(() => import("../pages/workflow/WorkflowPage"), "WorkflowPage"),
});

const workflowNew = createRoute({
  getParentRoute: () => authenticated,
  path: "/workflows/-new",
  component: lazyRouteComponent(() => import("../pages/editor/NewPage"), "NewPage"),
});

const workflowEdit = createRoute({
  getParentRoute: () => authenticated,
  path: "/workflows/$id/edit",
  validateSearch: readEditorSearch,
  component: lazyRouteComponent(() => import("../pages/editor/EditorPage"), "EditorPage"),
});

const errorCode = createRoute({
  getParentRoute: () => authenticated,
  path: "/errors/$code",
  component: lazyRouteComponent(() => import("../pages/errors/ErrorPage"), "ErrorPage"),
});

const connectionsRoute = <const Path extends "/sources" | "/sinks">(
  path: Path,
  name: "SourcesPage" | "SinksPage",
) =>
  createRoute({
    getParentRoute: () => authenticated,
    path,
    validateSearch: (search) => readFilterSearch(path === "/sources" ? "sources" : "sinks", search),
    component: lazyRouteComponent(() => import("../pages/connections/lists"), name),
  });

// IDs cannot start with `-`, so this route shadows none.
const newConnectionRoute = <const Path extends "/sources/-new" | "/sinks/-new">(
  path: Path,
  name: "NewSourcePage" | "NewSinkPage",
) =>
  createRoute({
    getParentRoute: () => authenticated,
    path,
    validateSearch: (search): { type?: string } => {
      const type = text(search["type"]);
      return type === undefined ? {} : { type };
    },
    component: lazyRouteComponent(() => import("../pages/connections/sides"), name),
  });

const connectionRoute = <const Path extends "/sources/$id" | "/sinks/$id">(
  path: Path,
  name: "SourcePage" | "SinkPage",
) =>
  createRoute({
    getParentRoute: () => authenticated,
    path,
    validateSearch: historySearch,
    component: lazyRouteComponent(() => import("../pages/connections/sides"), name),
  });

const schemas = createRoute({
  getParentRoute: () => authenticated,
  path: "/schemas",
  validateSearch: readListSearch,
  component: lazyRouteComponent(() => import("../pages/schemas/SchemasPage"), "SchemasPage"),
});

const schema = createRoute({
  getParentRoute: () => authenticated,
  path: "/schemas/$id",
  component: lazyRouteComponent(() => import("../pages/schemas/SchemaPage"), "SchemaPage"),
});

const connections = [
  connectionsRoute("/sources", "SourcesPage"),
  newConnectionRoute("/sources/-new", "NewSourcePage"),
  connectionRoute("/sources/$id", "SourcePage"),
  connectionsRoute("/sinks", "SinksPage"),
  newConnectionRoute("/sinks/-new", "NewSinkPage"),
  connectionRoute("/sinks/$id", "SinkPage"),
] as const;

const tree = root.addChildren([
  setup,
  login,
  authenticated.addChildren([
    dashboard,
    workflows,
    workflowImport,
    workflow,
    workflowNew,
    workflowEdit,
    ...connections,
    schemas,
    schema,
    deadLetters,
    savedConnections,
    alerts,
    logs,
    cluster,
    audit,
    users,
    profile,
    settings,
    errorCode,
  ]),
]);

/** Creates the router. */
export function createAppRouter(client: QueryClient) {
  return createRouter({
    routeTree: tree,
    context: { client },
    defaultPreload: "intent",
    defaultPendingComponent: Loading,
    defaultErrorComponent: ({ error, reset }) => <ErrorAlert error={error} retry={reset} />,
    scrollRestoration: true,
  });
}

declare module "@tanstack/react-router" {
  interface Register {
    router: ReturnType<typeof createAppRouter>;
  }
}
