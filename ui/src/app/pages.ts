import {
  IconAffiliate,
  IconBell,
  IconDatabaseImport,
  IconFileText,
  IconGauge,
  IconHistory,
  IconMailOff,
  IconPlug,
  IconRoute,
  IconRulerMeasure,
  IconSettings,
  IconUpload,
  IconUsers,
} from "@tabler/icons-react";
import { text } from "../text/en";

/** Navigation entries, each with the operation required to view the page. */
export const PAGES = [
  { to: "/", label: text.nav.dashboard, icon: IconGauge, operation: "listWorkflows" },
  { to: "/workflows", label: text.nav.workflows, icon: IconRoute, operation: "listWorkflows" },
  { to: "/sources", label: text.nav.sources, icon: IconDatabaseImport, operation: "listSources" },
  { to: "/sinks", label: text.nav.sinks, icon: IconUpload, operation: "listSinks" },
  { to: "/connections", label: text.nav.connections, icon: IconPlug, operation: "listConnections" },
  { to: "/schemas", label: text.nav.schemas, icon: IconRulerMeasure, operation: "listSchemas" },
  { to: "/dead-letters", label: text.nav.deadLetters, icon: IconMailOff, operation: "listDeadLetters" },
  { to: "/alerts", label: text.nav.alerts, icon: IconBell, operation: "listAlerts" },
  { to: "/cluster", label: text.nav.cluster, icon: IconAffiliate, operation: "getCluster" },
  { to: "/logs", label: text.nav.logs, icon: IconFileText, operation: "listLogs" },
  { to: "/audit", label: text.nav.audit, icon: IconHistory, operation: "listAudit" },
  { to: "/people", label: text.nav.users, icon: IconUsers, operation: "listUsers" },
  { to: "/settings", label: text.nav.settings, icon: IconSettings, operation: "listSettings" },
] as const;

/** The heading of each navigation section, by the path of its first page. */
const SECTION_STARTS: Readonly<Record<string, string>> = {
  "/workflows": text.nav.sections.build,
  "/dead-letters": text.nav.sections.monitor,
  "/audit": text.nav.sections.manage,
};

/** The navigation's sections, with the pages that a user can view. The first section has no heading. */
export function navigationSections(can: (operation: string) => boolean) {
  const sections = [{ heading: "", pages: [] as (typeof PAGES)[number][] }];
  for (const page of PAGES) {
    const heading = SECTION_STARTS[page.to];
    if (heading !== undefined) sections.push({ heading, pages: [] });
    if (can(page.operation)) sections.at(-1)?.pages.push(page);
  }
  return sections.filter(({ pages }) => pages.length > 0);
}
