// Splits the code by which of the largest pages need it. One shared chunk would make each of them download
// the others' code, and the default splitting yields dozens of small chunks that compress poorly.
import { readFileSync } from "node:fs";
import { parse } from "node:path";
import type { Rolldown } from "vite";

type ModuleGraph = Rolldown.ChunkingContext;

/** The entry modules of each audience. `pages` stands for all other pages. */
const AUDIENCES = {
  workflow: /\/WorkflowPage\.tsx$/,
  graph: /\/LiveGraph\.tsx$/,
  editor: /\/EditorPage\.tsx$/,
  pages: /\/(sides|lists|(?!WorkflowPage|EditorPage)\w+Page)\.tsx$/,
};

/** The chunks, named after their audiences. A chunk depends only on chunks that are listed before it. */
const CHUNKS = [
  "workflow-editor-pages",
  "workflow-editor",
  "workflow-pages",
  "graph-editor-pages",
  "graph-editor",
  "editor-pages",
  "graph-pages",
  "workflow",
  "graph",
  "editor",
];

/** Index modules that re-export a whole library, with one file per export. */
const LIBRARY_INDEX = /(@mantine\/\w+\/esm\/index|tabler-icons-react)\.mjs$/;

/** Makes an export's name equal to that of its file, as with `useHotkeys` and `use-hotkeys`. */
const normalized = (name: string) => name.replaceAll("-", "").toLowerCase();

/** A module's static imports. Of a library's index, only the files whose names it imports count. */
function importsOf(graph: ModuleGraph, id: string): string[] {
  return (graph.getModuleInfo(id)?.importedIds ?? []).flatMap((imported) => {
    if (!LIBRARY_INDEX.test(imported)) return [imported];

    const clauses = readFileSync(id, "utf8").match(/\{[^{}]*\}(?= from ["']@(mantine|tabler))/g) ?? [];
    const names = new Set(clauses.join().match(/\w+/g)?.map(normalized));
    const files = graph.getModuleInfo(imported)?.importedIds ?? [];
    return files.filter((file) => names.has(normalized(parse(file).name)));
  });
}

/** The modules that can be reached from `roots`. */
function reachable(roots: readonly string[], next: (id: string) => readonly string[]): Set<string> {
  const found = new Set(roots);
  for (const id of found) for (const imported of next(id)) found.add(imported);
  return found;
}

/** The audiences of each module, as a chunk name. */
function chunkNames(graph: ModuleGraph, entry: string): Map<string, string> {
  const imports = new Map<string, string[]>();
  const all = reachable([entry], (id) => {
    const imported = importsOf(graph, id);
    imports.set(id, imported);
    return [...imported, ...(graph.getModuleInfo(id)?.dynamicallyImportedIds ?? [])];
  });

  const names = new Map<string, string>();
  for (const [audience, pattern] of Object.entries(AUDIENCES)) {
    const roots = [...all].filter((id) => pattern.test(id));
    for (const id of reachable(roots, (id) => imports.get(id) ?? [])) {
      const others = names.get(id);
      // The graph is part of the workflow page, so it already has that page's code.
      if (audience === "graph" && others) continue;
      names.set(id, others ? `${others}-${audience}` : audience);
    }
  }
  return names;
}

/** The code splitting groups for the application that starts at `entry`. */
export function chunkGroups(entry: string): Rolldown.CodeSplittingGroup[] {
  let names: Map<string, string> | undefined;
  return [
    { name: "frame", tags: ["$initial"] },
    ...CHUNKS.map((chunk) => ({
      debugName: chunk,
      name(id: string, graph: ModuleGraph) {
        names ??= chunkNames(graph, entry);
        return names.get(id) === chunk ? chunk : null;
      },
    })),
  ];
}
