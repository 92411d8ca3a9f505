/** Cuts a description to its first sentence, or its first two if that is very short. */
export function firstLine(description: string): string {
  return description.replace(/(?<=.{30})\.\s+[A-Z`].*$/s, ".");
}
