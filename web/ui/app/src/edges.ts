import type { Graph } from "./api";

/** Edge connects two operators, between chains or within one. */
export interface Edge {
  id: string;
  from: string;
  to: string;
  /** The partitioning of records among subtasks; "call" within a chain. */
  kind: string;
}

export function edgesOf(graph: Graph): Edge[] {
  const within = graph.chains.flatMap((c) => c.operators.flatMap((o) => (o.edge ? [{ id: o.edge, from: o.from!, to: o.id, kind: "call" }] : [])));
  const between = graph.exchanges.map((x) => ({ id: x.edge, from: x.from, to: x.to, kind: x.key ? `${x.kind} by ${x.key}` : x.kind }));
  return [...between, ...within];
}
