import dagre from "@dagrejs/dagre";
import { useMemo } from "preact/hooks";
import type { DatabaseObject } from "./api";
import { short } from "./drawing";
import { count, span } from "./format";

const width = 200;
const height = 62;

/** Above this number of objects the layout takes too long, so the graph has only the lineage of the chosen one. */
const most = 300;

export const qualified = (o: DatabaseObject) => (o.schema === "public" || !o.schema ? o.name : `${o.schema}.${o.name}`);

/** progress returns the completed share of a running backfill. */
export const progress = (o: DatabaseObject) =>
  o.backfill_total && o.state !== "ready" ? Math.min(1, (o.backfill_rows ?? 0) / o.backfill_total) : undefined;

type Edge = readonly [from: string, to: string];

/** lineageOf returns an object with everything upstream and downstream of it. */
function lineageOf(id: string, edges: Edge[]): Set<string> {
  const reach = (near: 0 | 1, far: 0 | 1) => {
    const next = new Map<string, string[]>();
    for (const e of edges) next.set(e[near], [...(next.get(e[near]) ?? []), e[far]]);
    const found = new Set([id]);
    for (const at of found) for (const other of next.get(at) ?? []) found.add(other);
    return found;
  };
  return new Set([...reach(0, 1), ...reach(1, 0)]);
}

function lay(ids: string[], edges: Edge[]) {
  const g = new dagre.graphlib.Graph();
  g.setGraph({ rankdir: "LR", nodesep: 16, ranksep: 48, marginx: 12, marginy: 12 });
  for (const id of ids) g.setNode(id, { width, height });
  for (const [from, to] of edges) if (g.hasNode(from) && g.hasNode(to)) g.setEdge(from, to, {});
  dagre.layout(g);
  const points = (all: { x: number; y: number }[]) => all.map((p) => `${p.x},${p.y}`).join(" ");
  return {
    places: new Map(ids.map((id) => [id, `translate(${g.node(id).x - width / 2} ${g.node(id).y - height / 2})`])),
    lines: g.edges().map((e) => ({ from: e.v, to: e.w, points: points(g.edge(e).points) })),
    width: g.graph().width ?? 0,
    height: g.graph().height ?? 0,
  };
}

/** Lineage draws which objects read which. It highlights the lineage of the chosen object. */
export function Lineage({ objects, chosen, pick }: { objects: DatabaseObject[]; chosen: string; pick: (id: string) => void }) {
  const edges = objects.flatMap((o) => o.inputs.map((from): Edge => [from, o.id]));
  const related = objects.some((o) => o.id === chosen) ? lineageOf(chosen, edges) : undefined;
  const shown = objects.length <= most ? objects : objects.filter((o) => related?.has(o.id)).slice(0, most);
  const ids = shown.map((o) => o.id);
  const plan = useMemo(() => lay(ids, edges), [ids.join(), edges.join()]);
  if (!shown.length) return <p class="empty">Choose an object in the table to see its lineage.</p>;
  const other = (...all: string[]) => (related && !all.every((id) => related.has(id)) ? "other" : "");
  return (
    <div class="drawing lineage wide" tabIndex={0} role="region" aria-label="Lineage">
      <svg width={plan.width} height={plan.height} role="group">
        <defs>
          <marker id="arrow" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="9" markerHeight="9" markerUnits="userSpaceOnUse" orient="auto">
            <path d="M0 0 8 4 0 8z" />
          </marker>
        </defs>
        {plan.lines.map((l) => (
          <g key={`${l.from} ${l.to}`} class={`edge ${other(l.from, l.to)}`}>
            <polyline points={l.points} marker-end="url(#arrow)" />
          </g>
        ))}
        {shown.map((o) => (
          <g
            key={o.id}
            transform={plan.places.get(o.id)}
            class={`object ${o.id === chosen ? "chosen" : ""} ${o.error ? "bad" : ""} ${other(o.id)}`}
            role="button"
            tabindex={0} // SVG attribute names are case-sensitive.
            aria-pressed={o.id === chosen}
            onClick={() => pick(o.id)}
            onKeyDown={(e) => (e.key === "Enter" || e.key === " ") && (e.preventDefault(), pick(o.id))}
          >
            <rect width={width} height={height} rx="8" />
            <rect class="progress" x="8" y={height - 6} height="3" width={(width - 16) * (progress(o) ?? 0)} />
            <text x="10" y="19" class="name">
              {short(qualified(o), 24)}{" "}
            </text>
            <text x="10" y="35" class="small">
              {o.kind}{" "}
            </text>
            <text x="10" y="50" class="small">
              {o.state === "ready" ? `${count(o.rows)} ${o.rows === 1 ? "row" : "rows"}, lag ${o.lag_seconds === undefined ? "unknown" : span(o.lag_seconds * 1e6)}` : o.state}
            </text>
          </g>
        ))}
      </svg>
    </div>
  );
}
