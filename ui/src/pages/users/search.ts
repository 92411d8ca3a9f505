/** The page's URL state. */
export interface UsersSearch {
  readonly page?: number | undefined;
  readonly search?: string | undefined;
  /** The open dialog. */
  readonly open?: Dialog | undefined;
  /** The user that the dialog applies to. */
  readonly who?: string | undefined;
}

const DIALOGS = ["add", "change", "password", "factor", "remove"] as const;

export type Dialog = (typeof DIALOGS)[number];

const said = (value: unknown): string | undefined =>
  // The router parses digits as a number.
  (typeof value === "string" && value !== "") || typeof value === "number" ? String(value) : undefined;

/**
 * Parses the URL state. Invalid values are explicitly set to `undefined`, because the router keeps the raw
 * value of omitted keys.
 */
export function usersSearch(given: Record<string, unknown>): UsersSearch {
  const page = Number(given["page"]);
  const who = said(given["who"]);
  const open = DIALOGS.find((dialog) => dialog === given["open"]);
  const opens = open === "add" || (open !== undefined && who !== undefined);
  return {
    page: Number.isInteger(page) && page > 1 ? page : undefined,
    search: said(given["search"]),
    open: opens ? open : undefined,
    who: opens && open !== "add" ? who : undefined,
  };
}
