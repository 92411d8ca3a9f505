import { create } from "zustand";
import type { Connector } from "../../api/connections";
import { deleteDraft, saveDraft, readDraft, writeDraft, type StoredDraft } from "../../api/drafts";
import { asProblem, type Problem } from "../../api/problem";
import { toBackup } from "../../editor/backup";
import { createDraftStore, type DraftStore } from "../../editor/draft";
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
  readonly error: Problem | undefined;
}

/** A user's editing session for one workflow. It survives navigation and login expiry. */
export interface EditSession {
  readonly id: string;
  readonly draft: DraftStore;
  readonly saved: ReturnType<typeof createSavedStore>;
  /** The browser storage key for changes not yet saved to the server. */
  readonly storageKey: string;
}

const createSavedStore = (state: SavedState) => create<SavedState>(() => state);

const sessions = new Map<string, EditSession>();

const storageKeyOf = (user: string, id: string) => `hermod-draft/${user}/${id}`;

/** The changes that were unsaved when the browser was closed. */
export function localBackupOf(user: string, id: string): StoredDraft | undefined {
  const text = localStorage.getItem(storageKeyOf(user, id));
  return text === null ? undefined : readDraft(text);
}

/** The active editing session, if any. */
export const activeSession = (user: string, id: string) => sessions.get(storageKeyOf(user, id));

/** Starts an editing session. */
export function startSession(
  user: string,
  id: string,
  document: JsonObject,
  savedState: Omit<SavedState, "error">,
): EditSession {
  const storageKey = storageKeyOf(user, id);
  const session = {
    id,
    storageKey,
    draft: createDraftStore(document),
    saved: createSavedStore({ ...savedState, error: undefined }),
  };
  sessions.set(storageKey, session);
  return session;
}

/** Ends the session after publishing or discarding. */
export function endSession({ storageKey }: EditSession): void {
  sessions.delete(storageKey);
  localStorage.removeItem(storageKey);
}

/** Autosave debounce delay, and retry delay after a failure. */
const DEBOUNCE_MS = 800;
const RETRY_MS = 3_000;

/** Each session's latest save. The next one waits for it, so that they reach the server in order. */
const pendingSaves = new WeakMap<EditSession, Promise<void>>();

/** Sessions whose last save is unconfirmed, so that the server may have either text. */
const unconfirmed = new WeakSet<EditSession>();

const isSaved = (session: EditSession, text: string): boolean =>
  !unconfirmed.has(session) && text === session.saved.getState().text;

/** Saves the draft if it has changed. */
export function flushDraft(session: EditSession): Promise<void> {
  const pending = Promise.resolve(pendingSaves.get(session)).then(() => save(session, false));
  pendingSaves.set(session, pending);
  return pending;
}

/** Keeps unsaved changes in browser storage until the server has them. */
function backUp(session: EditSession, connectors: readonly Connector[]): void {
  const { draft, saved, storageKey } = session;
  const { document } = draft.getState();
  const { base } = saved.getState();
  if (isSaved(session, printExact(document))) return;

  const backup = { base: base.version, document: toBackup(document, connectors), changedMs: Date.now() };
  localStorage.setItem(storageKey, writeDraft(backup));
}

async function save(session: EditSession, isLeaving: boolean): Promise<void> {
  const { id, draft, saved, storageKey } = session;
  const { document } = draft.getState();
  const { base } = saved.getState();
  const text = printExact(document);
  if (isSaved(session, text)) {
    // A save that outlived its page left a backup, which would come back as a draft after publishing.
    localStorage.removeItem(storageKey);
    return;
  }

  try {
    unconfirmed.add(session);
    if (text === base.text) await deleteDraft(id);
    else await saveDraft(id, base.version, document, isLeaving);
    unconfirmed.delete(session);
    if (draft.getState().document === document) localStorage.removeItem(storageKey);
    saved.setState({ text, atMs: Date.now(), error: undefined });
  } catch (error) {
    saved.setState({ error: asProblem(error) });
  }
}

/** Autosaves a draft. The returned function stops autosaving and saves the last change. */
export function autosave(session: EditSession, connectors: readonly Connector[]): () => void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const schedule = (ms: number) => {
    clearTimeout(timer);
    timer = setTimeout(() => {
      backUp(session, connectors);
      void flushDraft(session).then(() => {
        if (session.saved.getState().error) schedule(RETRY_MS);
      });
    }, ms);
  };
  const leave = () => {
    backUp(session, connectors);
    void save(session, true);
  };
  const stop = session.draft.subscribe(() => schedule(DEBOUNCE_MS));
  // The draft may come from a backup, or its last save may have failed.
  schedule(0);
  window.addEventListener("pagehide", leave);
  return () => {
    clearTimeout(timer);
    stop();
    window.removeEventListener("pagehide", leave);
    if (sessions.get(session.storageKey) !== session) return;
    backUp(session, connectors);
    void flushDraft(session);
  };
}
