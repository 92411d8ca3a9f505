import { create } from "zustand";
import { useMe } from "../app/session";
import { omit } from "../format/omit";

/**
 * Unsaved input and the version that it is based on. It survives navigation and session expiry, but not
 * closing the tab: it may contain secrets, so it is never persisted.
 */
export interface Draft<T> {
  readonly value: T;
  readonly base: T;
  readonly etag: string;
}

const useStore = create<{ readonly drafts: Readonly<Record<string, Draft<unknown>>> }>(() => ({
  drafts: {},
}));

/** The current user's unsaved input for a form. */
export function useDraft<T>(name: string): [Draft<T> | undefined, (next: Draft<T> | undefined) => void] {
  const { username } = useMe();
  const key = `${username}/${name}`;
  const draft = useStore((store) => store.drafts[key]) as Draft<T> | undefined;
  const set = (next: Draft<T> | undefined) =>
    useStore.setState(({ drafts }) => {
      const others = omit(drafts, key);
      return { drafts: next ? { ...others, [key]: next } : others };
    });
  return [draft, set];
}
