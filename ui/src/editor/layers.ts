// A layered layout (Sugiyama): columns by distance from the sources, and rows by the barycenter method.
import { branches, branchOf, type Graph } from "./graph";

/** A place in a layout. Rows are fractional, and at least 1 apart within a column. */
export interface Cell {
  column: number;
  row: number;
}

/** A step, or a place that is kept free for an edge that crosses a column. */
interface Vertex extends Cell {
  readonly inputs: Vertex[];
  readonly outputs: Vertex[];
}

/** Assigns each step a cell, so that edges point right and rarely cross. */
export function layOut(graph: Graph): ReadonlyMap<string, Cell> {
  const steps = toVertices(graph);
  const columns = toColumns([...steps.values()]);

  for (const column of columns) {
    for (const [index, vertex] of column.entries()) vertex.row = meanRow(vertex.inputs) ?? index;
    spread(column.sort((a, b) => a.row - b.row));
  }
  // Steps that fan out move to the middle of their targets.
  for (const column of columns.toReversed()) {
    for (const vertex of column) vertex.row = meanRow(vertex.outputs) ?? vertex.row;
    spread(column);
  }
  return steps;
}

/** Each step's targets, in the order of its branches from top to bottom. */
function targetsByStep({ nodes, edges }: Graph): Map<string, string[]> {
  return new Map(
    nodes.map((node) => {
      const outgoing = edges.filter((edge) => edge.source_id === node.id);
      const order = branches(node, outgoing);
      outgoing.sort((a, b) => order.indexOf(branchOf(a)) - order.indexOf(branchOf(b)));
      return [node.id, outgoing.map((edge) => edge.target_id)];
    }),
  );
}

/** Links the steps in depth-first order, and assigns their columns. An edge that closes a cycle is left out. */
function toVertices(graph: Graph): Map<string, Vertex> {
  const targets = targetsByStep(graph);
  const vertices = new Map<string, Vertex>();
  const finished = new Set<Vertex>();
  const visit = (id: string): Vertex => {
    const known = vertices.get(id);
    if (known) return known;

    const vertex: Vertex = { column: 0, row: 0, inputs: [], outputs: [] };
    vertices.set(id, vertex);
    for (const target of (targets.get(id) ?? []).filter((other) => targets.has(other)).map(visit)) {
      if (finished.has(target)) link(vertex, target);
    }
    finished.add(vertex);
    return vertex;
  };
  const fed = new Set(graph.edges.map((edge) => edge.target_id));
  for (const id of [...[...targets.keys()].filter((step) => !fed.has(step)), ...targets.keys()]) visit(id);

  for (const vertex of [...finished].reverse()) {
    for (const output of vertex.outputs) output.column = Math.max(output.column, vertex.column + 1);
  }
  // A source that joins late stays next to its target.
  for (const vertex of finished) {
    if (vertex.inputs.length === 0 && vertex.outputs.length > 0)
      vertex.column = Math.min(...vertex.outputs.map((output) => output.column)) - 1;
  }
  return vertices;
}

function link(from: Vertex, to: Vertex): void {
  from.outputs.push(to);
  to.inputs.push(from);
}

/** Groups the steps by column, and splits each edge at the columns that it crosses. */
function toColumns(steps: readonly Vertex[]): Vertex[][] {
  const columns: Vertex[][] = [];
  for (const step of steps) (columns[step.column] ??= []).push(step);

  for (const step of steps) {
    for (const target of step.outputs.splice(0)) {
      target.inputs.splice(target.inputs.indexOf(step), 1);
      let previous = step;
      for (let column = step.column + 1; column < target.column; column += 1) {
        const crossing: Vertex = { column, row: 0, inputs: [], outputs: [] };
        (columns[column] ??= []).push(crossing);
        link(previous, crossing);
        previous = crossing;
      }
      link(previous, target);
    }
  }
  return columns;
}

function meanRow(vertices: readonly Vertex[]): number | undefined {
  return vertices.length === 0
    ? undefined
    : vertices.reduce((sum, { row }) => sum + row, 0) / vertices.length;
}

/** Moves a column's vertices as little as possible, so that they keep their order and do not overlap. */
function spread(column: readonly Vertex[]): void {
  // Runs of adjacent vertices. Two that would overlap become one, around their common center.
  const runs: { top: number; size: number }[] = [];
  for (const { row } of column) {
    let run = { top: row, size: 1 };
    for (let above = runs.at(-1); above && above.top + above.size > run.top; above = runs.at(-1)) {
      const size = above.size + run.size;
      run = { top: (above.top * above.size + (run.top - above.size) * run.size) / size, size };
      runs.pop();
    }
    runs.push(run);
  }

  const rows = runs.flatMap(({ top, size }) => Array.from({ length: size }, (_, index) => top + index));
  for (const [index, vertex] of column.entries()) vertex.row = rows[index] ?? 0;
}
