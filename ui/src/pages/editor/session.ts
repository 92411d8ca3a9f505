import { create } from "zustand";
import { deleteDraft, saveDraft, readDraft, writeDraft, type StoredDraft } from "../../api/drafts";
import { asProblem, type Problem } from "../../api/problem";
import { draftOf, type DraftStore } from "../../editor/draft";
import { printExact, type JsonObject } from "../../format/exact";

/** The version that a draft is based on. */
export interface Base {
  /** `undefined` if the workflow has never been published. */
  readonly version: number | undefined;
  readonly text: string;
}

/** The draft state confirmed by the server (D3). */
export interface SavedState {
  readonly base: Base;
  /** The saved text, or the base version's if there is no draft. */
  readonly text: string;
  readonly atMs: number | undefined;
  /** Why the last save failed. */
  readonly failed: Problem | undefined;
}

/** A user's editing session for one workflow. It survives navigation and login expiry. */
export interface EditSession {
  readonly id: string;
  readonly draft: DraftStore;
  readonly kept: ReturnType<typeof keptOf>;
  /** The browser storage key for changes not yet saved to the server. */
  readonly copy: string;
}

const keptOf = (state: SavedState) => create<SavedState>(() => state);

const sessions = new Map<string, EditSession>();

const copyName = (user: string, id: string) => `hermod-draft/${user}/${id}`;

/** The changes that were unsaved when the browser was closed. */
export function localBackupOf(user: string, id: string): StoredDraft | undefined {
  const text = localStorage.getItem(copyName(user, id));
  return text === null ? undefined : readDraft(text);
}

/** The active editing session, if any. */
export const activeSession = (user: string, id: string) => sessions.get(copyName(user, id));

/** Starts an editing session. */
export function startSession(
  user: string,
  id: string,
  document: JsonObject,
  savedState: Omit<SavedState, "failed">,
): EditSession {
  const copy = copyName(user, id);
  const session = { id, copy, draft: draftOf(document), kept: keptOf({ ...savedState, failed: undefined }) };
  sessions.set(copy, session);
  return session;
}

/** Ends the session after publishing or discarding. */
export function endSession({ copy }: EditSession): void {
  sessions.delete(copy);
  localStorage.removeItem(copy);
}

/** Autosave debounce delay, and retry delay after a failure. */
const PAUSE_MS = 800;
const RETRY_MS = 3_000;

/** Saves the draft if it has changed. Unsaved changes stay in browser storage. */
export async function send({ id, draft, kept, copy }: EditSession): Promise<void> {
  const { document } = draft.getState();
  const { base, text: savedText } = kept.getState();
  const text = printExact(document);
  if (text === savedText) return;
  localStorage.setItem(copy, writeDraft({ base: base.version, document, changedMs: Date.now() }));
  try {
    if (text === base.text) await deleteDraft(id);
    else await saveDraft(id, base.version, document);
    localStorage.removeItem(copy);
    kept.setState({ text, atMs: Date.now(), failed: undefined });
  } catch (error) {
    kept.setState({ failed: asProblem(error) });
  }
}

/** Autosaves a draft. The returned function stops autosaving and saves the last change. */
export function autosave(session: EditSession): () => void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const later = (ms: number) => {
    clearTimeout(timer);
    timer = setTimeout(() => {
      void send(session).then(() => {
        if (session.kept.getState().failed) later(RETRY_MS);
      });
    }, ms);
  };
  const now = () => void send(session);
  const stop = session.draft.subscribe(() => later(PAUSE_MS));
  if (session.kept.getState().failed) later(0);
  window.addEventListener("pagehide", now);
  return () => {
    clearTimeout(timer);
    stop();
    window.removeEventListener("pagehide", now);
    if (sessions.get(session.copy) === session) now();
  };
}
