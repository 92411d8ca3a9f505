import { stringParam } from "../../app/searchParams";

/** The editor's URL state. */
export interface EditorSearch {
  node?: string;
  edge?: string;
  /** Whether the workflow settings are open. */
  settings?: true;
  view?: "text";
}

/** Parses the URL state, ignoring invalid values. */
export function readEditorSearch(search: Record<string, unknown>): EditorSearch {
  return {
    ...stringParam(search, "node"),
    ...stringParam(search, "edge"),
    ...(search["settings"] ? { settings: true } : {}),
    ...(search["view"] === "text" ? { view: "text" } : {}),
  };
}
