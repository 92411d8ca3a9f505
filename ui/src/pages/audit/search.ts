import type { AuditFilter } from "../../api/audit";
import { stringParam } from "../../app/searchParams";

/** The page's URL state. Times are Unix milliseconds. */
export interface AuditSearch {
  readonly user?: string;
  readonly action?: string;
  readonly kind?: string;
  readonly id?: string;
  readonly from?: number;
  readonly until?: number;
}

/** Parses the URL state, ignoring invalid values. */
export function auditSearch(search: Record<string, unknown>): AuditSearch {
  const time = (name: "from" | "until") => {
    const ms = search[name];
    return typeof ms === "number" && Number.isSafeInteger(ms) && ms >= 0 ? { [name]: ms } : {};
  };
  return {
    ...stringParam(search, "user"),
    ...stringParam(search, "action"),
    ...stringParam(search, "kind"),
    ...stringParam(search, "id"),
    ...time("from"),
    ...time("until"),
  };
}

/** Converts the URL state to an API filter. */
export function filterOf(search: AuditSearch): AuditFilter {
  const { user, action, kind, id, from, until } = search;
  return {
    ...(user === undefined ? {} : { user }),
    ...(action === undefined ? {} : { action }),
    ...(kind === undefined ? {} : { entity_kind: kind }),
    ...(id === undefined ? {} : { entity_id: id }),
    ...(from === undefined ? {} : { from_ms: from }),
    ...(until === undefined ? {} : { until_ms: until }),
  };
}
