import { listDatasets, sampleTable, type Finding } from "../../../../api/discovery";
import { asProblem } from "../../../../api/problem";
import type { FilePreview } from "../../../../api/uploads";
import { namingRulesOf } from "../../../../databases/discoveryConfig";
import { TableSelection } from "../../../../databases/tableSelection";
import type { JsonObject } from "../../../../format/exact";
import { fileText } from "../../../../text/files";

const text = fileText.target;

/** I12: a database would read text such as `01/02/2026` or `1.234` by its own convention. */
const DEPENDS_ON_NOTATION = ["date", "date_time", "instant", "decimal", "float"];

/** What the user must know before a file is loaded into a table that already exists. */
export async function checkTable(
  sink: JsonObject,
  table: string,
  columns: FilePreview["columns"],
): Promise<Finding[]> {
  try {
    const rules = namingRulesOf("sinks", sink);
    const selection = new TableSelection([table], rules);
    // Where the default schema is unknown, a table of that name in any schema counts.
    const hasDefault =
      rules.defaultSchema !== undefined && sink["type"] !== "sqlite" && sink["type"] !== "clickhouse";
    const found = (await listDatasets("sinks", sink)).find(
      (dataset) => selection.selectedBy(dataset) ?? (!hasDefault && dataset.name === table),
    );
    if (!found) return [];

    const existing = await sampleTable("sinks", sink, `${found.schema}.${found.name}`);
    const typed = existing.columns
      .filter(({ kind }) => DEPENDS_ON_NOTATION.includes(kind))
      .map(({ name }) => name.toLowerCase());
    const faults = columns
      .filter(({ name, kind }) => kind === "text" && typed.includes(name.toLowerCase()))
      .map(({ name }) => ({ weight: "fault", text: text.textToTyped(name) }));
    return [...faults, { weight: "warning", text: text.exists(table) }];
  } catch (error) {
    // A SQLite file that passed the connection test, but cannot be listed, has yet to be created.
    if (sink["type"] === "sqlite" && asProblem(error).errors.length > 0) return [];

    const problem = asProblem(error);
    return [{ weight: "warning", text: text.unchecked(problem.errors[0]?.message ?? problem.message) }];
  }
}
