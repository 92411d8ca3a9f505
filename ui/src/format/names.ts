/** Replaces the IDs in a server message, as in "workflow `orders`", with the names that they have. */
export function withNames(message: string, nameOf: (kind: string, id: string) => string): string {
  return message.replaceAll(/\b(workflow|source|sink) `([^`]+)`/g, (mention, kind: string, id: string) => {
    const name = nameOf(kind, id);
    return name === id ? mention : `${kind} “${name.replaceAll("`", "'")}”`;
  });
}
