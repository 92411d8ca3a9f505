/** Splits a server message into its sentences and at its semicolons, except those in backticks or between SQL statements. */
export const clausesOf = (message: string): string[] =>
  message.split(/(?:; (?![A-Z]{2})|\. (?=[A-Z][a-z]))(?=[^`]*(?:`[^`]*`[^`]*)*$)/).filter(Boolean);

/** Server messages start in lower case. */
export const capitalized = (clause: string) => clause.charAt(0).toUpperCase() + clause.slice(1);
