import { readConnection, updateConnection, workflowsUsing, type Side } from "../../api/connections";
import { asProblem } from "../../api/problem";
import { renamedConfig } from "../../editor/defaults";
import { graphOf } from "../../editor/graph";
import { isObject, type JsonObject } from "../../format/exact";

const SIDES: Readonly<Record<string, Side>> = { source: "sources", sink: "sinks" };

/**
 * A draft has a provisional id until it is published, and the editor derives paths and file names from it. This derives them from
 * the final id instead, in the sources and sinks that the editor created for the draft and no workflow uses.
 */
export async function renameConnections(document: JsonObject, draft: string, from: string, to: string) {
  if (from === to) return;
  for (const { type, ref_id: id } of graphOf(document).nodes) {
    const side = SIDES[type];
    if (!side || typeof id !== "string" || !id.startsWith(`${draft}-`)) continue;
    const saved = await readConnection(side, id).catch((error: unknown) => {
      // Publishing reports a missing source or sink.
      if (asProblem(error).status !== 404) throw error;
    });
    const { type: kind, config } = saved?.document ?? {};
    if (!saved || typeof kind !== "string" || !isObject(config)) continue;
    const renamed = renamedConfig(kind, config, from, to);
    if (!renamed || (await workflowsUsing(side, id)).length > 0) continue;
    await updateConnection(side, id, { ...saved.document, config: renamed }, saved.etag);
  }
}
