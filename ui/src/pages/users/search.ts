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

const optionalText = (value: unknown): string | undefined =>
  // The router parses digits as a number.
  (typeof value === "string" && value !== "") || typeof value === "number" ? String(value) : undefined;

/**
 * Parses the URL state. Invalid values are explicitly set to `undefined`, because the router keeps the raw
 * value of omitted keys.
 */
export function usersSearch(params: Record<string, unknown>): UsersSearch {
  const page = Number(params["page"]);
  const username = optionalText(params["who"]);
  const open = DIALOGS.find((dialog) => dialog === params["open"]);
  const opens = open === "add" || (open !== undefined && username !== undefined);
  return {
    page: Number.isInteger(page) && page > 1 ? page : undefined,
    search: optionalText(params["search"]),
    open: opens ? open : undefined,
    who: opens && open !== "add" ? username : undefined,
  };
}
