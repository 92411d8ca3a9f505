/** Returns search parameters without the given keys. */
export function without<T extends object, K extends keyof T>(search: T, ...names: readonly K[]): Omit<T, K> {
  const rest = { ...search };
  for (const name of names) Reflect.deleteProperty(rest, name);
  return rest;
}

/** Reads a string search parameter. The router parses numeric-looking values as numbers. */
export function stringParam<N extends string>(
  search: Record<string, unknown>,
  name: N,
): { [K in N]?: string } {
  const value = search[name];
  const text = typeof value === "number" ? String(value) : value;
  return (typeof text === "string" && text !== "" ? { [name]: text } : {}) as { [K in N]?: string };
}
