import type { FilePreview } from "../../../../api/uploads";
import type { Json } from "../../../../format/exact";
import { idOf } from "../../../../format/id";

/** A file on a node. */
export interface ChosenFile {
  readonly name: string;
  readonly path: string;
  /** The only worker that can read it. */
  readonly worker: string;
}

/** The user's corrections, as settings of the `file` source. Whatever is unset is detected. */
export interface FileSettings {
  readonly sheet?: string | undefined;
  readonly delimiter?: string | undefined;
  readonly quote?: string | undefined;
  readonly encoding?: string | undefined;
  readonly has_header?: boolean | undefined;
  readonly header_line?: number | undefined;
  readonly decimal_comma?: boolean | undefined;
  readonly date_order?: string | undefined;
  readonly null_values?: string[];
  readonly columns?: string[] | undefined;
  readonly column_types?: Record<string, string> | undefined;
}

/** What each part of the preview shows and changes. */
export interface PreviewProps {
  readonly preview: FilePreview;
  readonly settings: FileSettings;
  readonly onChange: (changes: FileSettings) => void;
}

/** Goes with a change after which the file may have other columns. */
export const FORGET_COLUMNS: FileSettings = { columns: undefined, column_types: undefined };

/** The source that reads a file once, as a typed table. */
export const fileSource = (file: ChosenFile, settings: FileSettings) => ({
  type: "file",
  worker_id: file.worker,
  config: {
    local_path: file.path,
    format: "csv",
    mode: "once",
    infer_types: true,
    null_if_empty: true,
    guarded_formulas: false,
    ...Object.fromEntries<Json>(Object.entries(settings).filter(([, value]) => value !== undefined)),
  },
});

/** Leaves room within PostgreSQL's 63 bytes. */
const TABLE_NAME_LENGTH_MAX = 48;

/** Suggests a table name that needs no quotes: "Sales 2026.csv.gz" becomes `sales_2026`. */
export function tableNameOf(fileName: string): string {
  const stem = fileName.replace(/\.(gz|zst|bz2|xz)$/i, "").replace(/\.[^.]*$/, "");
  const name = idOf(stem)
    .toLowerCase()
    .replaceAll(/[-._]+/g, "_")
    .slice(0, TABLE_NAME_LENGTH_MAX);
  return /^[a-z]/.test(name) ? name : `file_${name || "import"}`;
}

/** Whether loading now could silently use the first row as column names. */
export const isHeaderInDoubt = ({ warnings }: FilePreview, settings: FileSettings) =>
  settings.has_header === undefined && warnings.some(({ kind }) => kind === "header");
