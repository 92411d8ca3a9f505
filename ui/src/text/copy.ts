import { grouped, plural } from "../format/numbers";

const tables = (count: number) => plural(count, "table");

/** Strings for the overall state of a workflow's tables. */
export const copyText = {
  title: "Copy",
  states: {
    attention: "Needs attention",
    interrupted: "Not updating",
    copying: "Copying",
    caughtUp: "Caught up",
    copied: "Copied",
    verified: "Verified",
  },
  attention: (count: number, all: number) =>
    `${grouped(count)} of ${tables(all)} may differ from the source.`,
  failing: "Rows may be missing because of the problem shown above.",
  interrupted: "The copy may be behind the source until the workflow delivers again.",
  copying: (done: number, all: number, rows: number, left: number) =>
    `${grouped(done)} of ${tables(all)} done, ${plural(rows, "row")} written${left > 0 ? `, about ${grouped(left)} to go` : ""}.`,
  behind: (lag: string) => `The existing rows are copied. Changes are ${lag} behind.`,
  caughtUp: (all: number, verified: number) =>
    `${tables(all)} copied${verified > 0 ? `, ${grouped(verified)} verified` : ""}. Changes are streaming.`,
  copied: (all: number, rows: number) => `${plural(rows, "row")} written to ${tables(all)}.`,
  verified: (all: number, ago: string) =>
    `${tables(all)} compared with the source ${ago}, with no differences.`,
  inconclusive: "The last verification could not compare everything. Its results are below the tables.",
  showTables: "View tables",
  progress: "Overall progress",
  verify: "Verify copy",
} as const;
