const files = import.meta.glob<string>("../../../../docs/errors/HMD-*.md", {
  query: "?raw",
  import: "default",
  eager: true,
});

const PAGES = new Map(
  Object.entries(files).map(([path, text]) => [path.slice(path.lastIndexOf("/") + 1, -3), text]),
);

/** The Markdown documentation for an error code. */
export const errorPage = (code: string): string | undefined => PAGES.get(code);

/** A heading or paragraph. Error pages contain nothing else. */
export interface Block {
  /** The heading level, or 0 for a paragraph. */
  readonly depth: number;
  readonly text: string;
}

/** Splits a page into blocks. Links point to the rest of the manual, so only their text is kept. */
export function blocks(markdown: string): Block[] {
  return markdown
    .trim()
    .split(/\n{2,}/)
    .map((piece) => {
      const [, marks = "", text = ""] = /^(#* ?)([^]*)$/.exec(piece) ?? [];
      return {
        depth: marks.trim().length,
        text: text.replaceAll("\n", " ").replaceAll(/\[([^\]]*)\]\([^)]*\)/g, "$1"),
      };
    });
}
