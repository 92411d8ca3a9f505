/** A valid ID. IDs are used in URLs, stream names and file names. */
const ID = /^[A-Za-z0-9][A-Za-z0-9_.-]{0,99}$/;

/** Letters that do not decompose into a base letter and a diacritic. */
const TRANSLITERATIONS: Readonly<Record<string, string>> = {
  ß: "ss",
  æ: "ae",
  œ: "oe",
  ø: "o",
  đ: "d",
  ł: "l",
  þ: "th",
};

/**
 * Derives an ID from a name: "Big orders" becomes `big-orders`. A valid ID is unchanged. The result may be
 * empty.
 */
export function idOf(name: string): string {
  const trimmed = name.trim();
  if (ID.test(trimmed)) return trimmed;
  return trimmed
    .toLowerCase()
    .normalize("NFKD")
    .replaceAll(/\p{M}/gu, "")
    .replaceAll(/[ßæœøđłþ]/g, (char) => TRANSLITERATIONS[char] ?? "")
    .replaceAll(/[^a-z0-9_.]+/g, "-")
    .replace(/^[^a-z0-9]+/, "")
    .slice(0, 100)
    .replace(/[^a-z0-9]+$/, "");
}

/** The first free ID of `in`, `in-2`, `in-3`, … */
export function freeId(taken: Iterable<string>, preferredId: string): string {
  const takenIds = new Set(taken);
  if (!takenIds.has(preferredId)) return preferredId;
  for (let number = 2; ; number += 1) {
    const id = `${preferredId}-${number}`;
    if (!takenIds.has(id)) return id;
  }
}
