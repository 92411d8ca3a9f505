/** Splits a server message at its semicolons, except those in backticks or between SQL statements. */
export const clausesOf = (message: string): string[] =>
  message.split(/; (?![A-Z]{2})(?=[^`]*(?:`[^`]*`[^`]*)*$)/).filter(Boolean);

/** Server messages start in lower case. */
export const capitalized = (clause: string) => clause.charAt(0).toUpperCase() + clause.slice(1);
