/** Browsers read a backslash as a slash and drop tabs and line breaks, so `/\host` leads to another site. */
function isPlainPath(text: string): boolean {
  return text.startsWith("/") && !text.startsWith("//") && !/[\\\p{Cc}]/u.test(text);
}

/** The page to open after login: `to` if it is a path on this origin, however it is resolved or decoded. */
export function returnPath(to: string | undefined): string | undefined {
  if (to === undefined || !isPlainPath(to)) return undefined;
  try {
    const { pathname } = new URL(to, "http://localhost");
    return isPlainPath(decodeURIComponent(pathname)) ? to : undefined;
  } catch {
    return undefined;
  }
}
