/** The page's URL state. */
export interface SettingsSearch {
  readonly search?: string | undefined;
  readonly open?: "add" | "change" | "remove" | undefined;
  readonly name?: string | undefined;
}

const optionalText = (value: unknown): string | undefined =>
  (typeof value === "string" && value !== "") || typeof value === "number" ? String(value) : undefined;

/** Parses the URL state. Invalid values are explicitly set to `undefined`, or the router would keep them. */
export function settingsSearch(params: Record<string, unknown>): SettingsSearch {
  const name = optionalText(params["name"]);
  const open = (["add", "change", "remove"] as const).find((dialog) => dialog === params["open"]);
  const opens = open === "add" || (open !== undefined && name !== undefined);
  return {
    search: optionalText(params["search"]),
    open: opens ? open : undefined,
    name: opens && open !== "add" ? name : undefined,
  };
}
