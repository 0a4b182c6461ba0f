import dagre from "@dagrejs/dagre";
import { useMemo, useRef, useState } from "preact/hooks";
import type { Tone } from "./cluster";
import { useWidth } from "./hooks";

export interface Node {
  id: string;
  name: string;
  /** The lines above and below the name. */
  kind: string;
  detail: string;
  tone: Tone;
  href?: string;
}

export type Edge = readonly [from: string, to: string];

/** neighbours indexes edges by their first node. */
export function neighbours(edges: Edge[]): Map<string, string[]> {
  const next = new Map<string, string[]>();
  for (const [from, to] of edges) {
    if (!next.has(from)) next.set(from, []);
    next.get(from)!.push(to);
  }
  return next;
}

export const reversed = (edges: Edge[]) => edges.map(([from, to]): Edge => [to, from]);

/** reach returns some nodes and all that follow them, nearest first. */
export function reach(ids: string[], next: Map<string, string[]>): Set<string> {
  const found = new Set(ids);
  for (const at of found) for (const other of next.get(at) ?? []) found.add(other);
  return found;
}

const sizeOf = (down: boolean) => (down ? { width: 200, height: 42 } : { width: 176, height: 64 });
const gap = 14;

interface Point {
  x: number;
  y: number;
}

/** curve joins points with horizontal tangents. */
function curve(points: Point[], turn: (p: Point) => Point): string {
  const [first, ...rest] = points
    .flatMap((p, i) => (i ? [...[points[i - 1]!.y, p.y].map((y) => ({ x: (points[i - 1]!.x + p.x) / 2, y })), p] : [p]))
    .map(turn)
    .map((p) => `${p.x},${p.y}`);
  return `M${first}C${rest.join(" ")}`;
}

/** lay stacks the connected parts of a graph in the order of their first nodes. A graph that runs down is transposed. */
function lay(ids: string[], edges: Edge[], down: boolean) {
  const turn = (p: Point) => (down ? { x: p.y, y: p.x } : p);
  const { x: width, y: height } = turn({ x: sizeOf(down).width, y: sizeOf(down).height });
  const adjacent = neighbours([...edges, ...reversed(edges)]);
  const plan = { places: new Map<string, Point>(), lines: [] as string[], width: 0, height: 0 };
  for (const first of ids) {
    if (plan.places.has(first)) continue;
    const g = new dagre.graphlib.Graph();
    g.setGraph({ rankdir: "LR", nodesep: gap, ranksep: down ? 20 : 44, marginx: gap, marginy: gap });
    for (const id of reach([first], adjacent)) g.setNode(id, { width, height });
    for (const [from, to] of edges) if (g.hasNode(from)) g.setEdge(from, to, {});
    dagre.layout(g);
    const moved = (p: Point, dx = 0): Point => ({ x: p.x + dx, y: p.y + plan.height });
    for (const id of g.nodes().sort((a, b) => g.node(a).x - g.node(b).x || g.node(a).y - g.node(b).y)) plan.places.set(id, turn(moved(g.node(id))));
    for (const e of g.edges()) {
      const side = (Math.sign(g.node(e.w).x - g.node(e.v).x) * width) / 2;
      // Every other point is in a column of nodes, which the edge passes horizontally.
      const passed = (g.edge(e).points as Point[]).slice(1, -1).flatMap((p, i) => (i % 2 ? [moved(p, -side), moved(p, side)] : []));
      plan.lines.push(curve([moved(g.node(e.v), side), ...passed, moved(g.node(e.w), -side - Math.sign(side) * 7)], turn));
    }
    plan.width = Math.max(plan.width, g.graph().width ?? 0);
    plan.height += g.graph().height ?? 0;
  }
  return down ? { ...plan, width: plan.height, height: plan.width } : plan;
}

interface Props {
  label: string;
  nodes: Node[];
  edges: Edge[];
  down?: boolean;
  chosen?: string;
  /** If it is set, the nodes are buttons. Otherwise they are links. */
  pick?: (id: string) => void;
}

/** Diagram draws a directed graph from left to right, or from the top down. The Tab key visits its nodes in that order. */
export function Diagram({ label, nodes, edges, down = false, chosen, pick }: Props) {
  const { width, height } = sizeOf(down);
  const byID = new Map(nodes.map((n) => [n.id, n]));
  const ids = [...byID.keys()];
  const inside = edges.filter((e) => e.every((id) => byID.has(id)));
  const plan = useMemo(() => lay(ids, inside, down), [JSON.stringify([ids, inside])]);
  const view = useRef<HTMLDivElement>(null);
  const room = useWidth(view);
  const [zoomed, zoom] = useState(0);
  const scale = zoomed || Math.min(1, Math.max(0.8, (room - 1) / plan.width));
  return (
    <div class="drawing diagram">
      <div class="zoom switch" role="group" aria-label="Zoom">
        <button aria-label="Zoom out" onClick={() => zoom(Math.max(0.2, scale / 1.25))}>−</button>
        <button onClick={() => zoom(Math.min(1, (room - 1) / plan.width))}>Fit</button>
        <button aria-label="Zoom in" onClick={() => zoom(Math.min(2, scale * 1.25))}>+</button>
      </div>
      <div class="wide tall" ref={view} tabIndex={0} role="region" aria-label={label}>
        <div class="canvas" style={{ width: `${plan.width}px`, zoom: String(scale) }}>
          <svg width={plan.width} height={plan.height} aria-hidden="true">
            <marker id="head" viewBox="0 0 8 8" refY="4" markerWidth="7" markerHeight="7" markerUnits="userSpaceOnUse" orient="auto">
              <path d="M0 0 8 4 0 8z" />
            </marker>
            {plan.lines.map((d, i) => (
              <path key={i} class="link" d={d} marker-end="url(#head)" />
            ))}
          </svg>
          {[...plan.places].map(([id, at]) => {
            const n = byID.get(id)!;
            const inputs = inside.filter(([, to]) => to === id).map(([from]) => byID.get(from)!.name);
            const common = {
              class: `node ${n.tone} ${id === chosen ? "chosen" : ""}`,
              "data-kind": n.kind,
              title: inputs.length ? `${n.name}, after ${inputs.join(", ")}` : n.name,
              style: { left: `${at.x - width / 2}px`, top: `${at.y - height / 2}px`, width: `${width}px`, height: `${height}px` },
              children: (
                <>
                  <strong>{n.name}</strong> <small class="kind">{n.kind}</small> <small>{n.detail}</small>
                </>
              ),
            };
            return pick ? <button key={id} {...common} aria-pressed={id === chosen} onClick={() => pick(id)} /> : <a key={id} {...common} href={n.href} />;
          })}
        </div>
      </div>
    </div>
  );
}
