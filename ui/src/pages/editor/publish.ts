import { publishDraft } from "../../api/drafts";
import { saveEdit, startWorkflow, type LoadedWorkflow } from "../../api/workflows";
import { NO_ORDERS, type BacklogOrders } from "../../api/previews";
import { Problem } from "../../api/problem";
import { renamedConfig } from "../../editor/defaults";
import { draftedConnectors, mapConfigs, workflowOf } from "../../editor/drafted";
import { withMember } from "../../forms/schema";
import { printExact, scalar, without, type JsonObject } from "../../format/exact";
import { idOf } from "../../format/id";
import { keepSample } from "./sample";
import { flushDraft, type EditSession } from "./session";

export interface PublishOptions {
  /** The name of a workflow that has never been published. Its ID is derived from it. */
  readonly name: string;
  readonly note: string;
  readonly start: boolean;
  readonly orders?: BacklogOrders;
}

/** The result. Publishing and starting succeed or fail independently. */
export interface PublishResult {
  readonly loaded: LoadedWorkflow;
  readonly startError: unknown;
}

/** The ID of a new workflow. A name without ASCII letters keeps the draft's ID. */
export const newIdOf = (session: EditSession, name: string) => idOf(name) || session.id;

/** Sets the document's ID, and its name if that differs from the ID. */
function withIdAndName(document: JsonObject, id: string, name: string): JsonObject {
  const withId = withMember(document, "id", id);
  return withMember(withId, "name", name === id || name === "" ? undefined : name);
}

/** Publishes the first version, with paths and file names that follow the workflow's name. */
function create(session: EditSession, document: JsonObject, { name, note }: Omit<PublishOptions, "start">) {
  const id = newIdOf(session, name);
  const renamed = mapConfigs(document, (config, { type, etag }) =>
    etag === undefined ? (renamedConfig(scalar(type), config, session.id, id) ?? config) : config,
  );
  return publishDraft(session.id, undefined, withIdAndName(renamed, id, name.trim()), note);
}

/**
 * Publishes the draft as the next version. If a newer version with different content exists, it fails with
 * 412 and overwrites nothing (D2).
 */
export async function publish(
  session: EditSession,
  current: LoadedWorkflow | undefined,
  { name, note, start, orders = NO_ORDERS }: PublishOptions,
): Promise<PublishResult> {
  // Save the draft first, in case publishing fails.
  await flushDraft(session);
  const { base } = session.saved.getState();
  const document = without(session.draft.getState().document, ["sample"]);
  const hasConnectors = draftedConnectors(document).length > 0;

  let loaded: LoadedWorkflow;
  if (!current) loaded = await create(session, document, { name, note });
  else if (current.text !== base.text) throw new Problem(412, {});
  else if (hasConnectors || orders !== NO_ORDERS)
    loaded = await publishDraft(session.id, current.view.version, document, note, orders);
  else {
    const draftText = printExact(workflowOf(document));
    loaded = await saveEdit({
      id: current.view.id,
      base: base.text,
      text: draftText,
      etag: current.etag,
      message: note,
    });
  }
  const { view, text } = loaded;
  localStorage.removeItem(session.storageKey);
  keepSample(session, view.id);
  session.draft.getState().replace(loaded.document);
  // Undoing past this point would create the new sources and sinks a second time.
  if (hasConnectors) session.draft.temporal.getState().clear();
  session.saved.setState({ base: { version: view.version, text }, text, atMs: undefined, error: undefined });
  if (!start || view.active) return { loaded, startError: undefined };
  try {
    await startWorkflow(view.id);
    return { loaded, startError: undefined };
  } catch (error) {
    return { loaded, startError: error };
  }
}
