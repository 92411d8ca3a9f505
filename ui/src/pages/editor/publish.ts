import { createWorkflow, saveEdit, startWorkflow, type LoadedWorkflow } from "../../api/workflows";
import { Problem } from "../../api/problem";
import { withMember } from "../../forms/schema";
import { printExact, type JsonObject } from "../../format/exact";
import { idOf } from "../../format/id";
import { renameConnections } from "./renameConnections";
import { flushDraft, type EditSession } from "./session";

export interface PublishOptions {
  /** The name of a workflow that has never been published. Its ID is derived from it. */
  readonly name: string;
  readonly note: string;
  readonly start: boolean;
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
async function create(
  session: EditSession,
  document: JsonObject,
  { name, note }: Omit<PublishOptions, "start">,
) {
  const [draft, id] = [session.id, newIdOf(session, name)];
  try {
    await renameConnections(document, draft, draft, id);
    return await createWorkflow(printExact(withIdAndName(document, id, name.trim())), note);
  } catch (error) {
    // The next attempt may use a different name.
    await renameConnections(document, draft, id, draft);
    throw error;
  }
}

/**
 * Publishes the draft as the next version. If a newer version with different content exists, it fails with
 * 412 and overwrites nothing (D2).
 */
export async function publish(
  session: EditSession,
  current: LoadedWorkflow | undefined,
  { name, note, start }: PublishOptions,
): Promise<PublishResult> {
  // Save the draft first, in case publishing fails.
  await flushDraft(session);
  const { base } = session.saved.getState();
  const { document } = session.draft.getState();
  let loaded: LoadedWorkflow;
  if (!current) loaded = await create(session, document, { name, note });
  else if (current.text !== base.text) throw new Problem(412, {});
  else {
    const draftText = printExact(document);
    loaded = await saveEdit({
      id: current.view.id,
      base: base.text,
      text: draftText,
      etag: current.etag,
      message: note,
    });
  }
  const { view, text } = loaded;
  session.draft.getState().replace(loaded.document);
  session.saved.setState({ base: { version: view.version, text }, text, atMs: undefined, error: undefined });
  if (!start || view.active) return { loaded, startError: undefined };
  try {
    await startWorkflow(view.id);
    return { loaded, startError: undefined };
  } catch (error) {
    return { loaded, startError: error };
  }
}
