import dagre from "@dagrejs/dagre";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Graph, Operator } from "./api";
import { rate, share } from "./format";
import { useWidth } from "./hooks";

// A box is a chain: operators that share tasks. Its rows are the operators.

const width = 220;
const row = 40;
const head = 12;
const label = { width: 80, height: 30 };

/** Below this scale, boxes show only names, in a font size that stays readable. */
const far = 0.7;

interface Box {
  id: string;
  x: number;
  y: number;
  height: number;
}

interface Line {
  key: string;
  from: string;
  points: string;
  kind: string;
  at: { x: number; y: number };
}

function lay(graph: Graph) {
  const g = new dagre.graphlib.Graph({ multigraph: true });
  g.setGraph({ rankdir: "LR", nodesep: 24, ranksep: 30, marginx: 8, marginy: 8 });
  g.setDefaultEdgeLabel(() => ({}));
  for (const c of graph.chains) g.setNode(c.id, { width, height: head + row * c.operators.length });
  for (const x of graph.exchanges) g.setEdge(x.from_chain, x.to_chain, { ...label, labelpos: "c" }, x.edge);
  dagre.layout(g);
  const boxes: Box[] = graph.chains.map((c) => {
    const n = g.node(c.id);
    return { id: c.id, x: n.x - width / 2, y: n.y - n.height! / 2, height: n.height! };
  });
  const lines: Line[] = graph.exchanges.map((x) => {
    const e = g.edge({ v: x.from_chain, w: x.to_chain, name: x.edge });
    const points: { x: number; y: number }[] = e?.points ?? [];
    return { key: x.edge, from: x.from, kind: x.kind, points: points.map((p) => `${p.x},${p.y}`).join(" "), at: { x: e?.x ?? 0, y: e?.y ?? 0 } };
  });
  const size = g.graph();
  return { boxes, lines, width: size.width ?? 0, height: size.height ?? 0 };
}

interface Props {
  graph: Graph;
  operators: Map<string, Operator>;
  chosen: string;
  /** The search string, which is matched against operator names. */
  find: string;
  pick: (id: string) => void;
}

export function Drawing({ graph, operators, chosen, find, pick }: Props) {
  const plan = useMemo(() => lay(graph), [graph]);
  const view = useRef<HTMLDivElement>(null);
  const [zoomed, zoom] = useState(0); // 0: as large as fits
  const room = useWidth(view);
  const scale = zoomed || Math.min(1, Math.max(0.4, room / plan.width || 1));
  // Scroll the first match into view.
  const wanted = find.toLowerCase();
  const fits = (name: string) => !wanted || name.toLowerCase().includes(wanted);
  useEffect(() => {
    view.current!.querySelector(wanted ? ".operator:not(.other)" : ".operator.chosen")?.scrollIntoView({ block: "nearest", inline: "center" });
  }, [wanted, scale]);
  return (
    <div class="drawing">
      <div class="zoom" role="group" aria-label="Zoom">
        <button aria-label="Zoom out" onClick={() => zoom(Math.max(0.2, scale / 1.25))}>
          −
        </button>
        <button aria-pressed={!zoomed} onClick={() => zoom(0)}>
          Fit
        </button>
        <button aria-label="Zoom in" onClick={() => zoom(Math.min(2, scale * 1.25))}>
          +
        </button>
      </div>
      <div class="wide tall" ref={view} tabIndex={0} role="region" aria-label="Job graph; the table view has the same information">
        <svg
          width={plan.width * scale}
          height={plan.height * scale}
          viewBox={`0 0 ${plan.width} ${plan.height}`}
          role="group"
          class={scale < far ? "far" : ""}
          style={{ "--letters": `${Math.min(30, 12 / scale)}px` }}
        >
          <defs>
            <marker id="arrow" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="9" markerHeight="9" markerUnits="userSpaceOnUse" orient="auto">
              <path d="M0 0 8 4 0 8z" />
            </marker>
          </defs>
          {plan.lines.map((l) => (
            <Exchange key={l.key} line={l} from={operators.get(l.from)} />
          ))}
          {plan.boxes.map((b, i) => (
            <Chain key={b.id} box={b} chain={graph.chains[i]!} operators={operators} chosen={chosen} fits={fits} pick={pick} letters={scale >= far ? 0 : Math.floor((width * scale - 10) / 7.6)} />
          ))}
        </svg>
      </div>
    </div>
  );
}

/** Exchange draws an edge with its record rate and the backpressure on its producer. */
function Exchange({ line: l, from }: { line: Line; from?: Operator }) {
  const waits = (from?.backpressured ?? 0) >= 0.1;
  return (
    <g class={`edge ${waits ? "waits" : ""}`}>
      <polyline points={l.points} marker-end="url(#arrow)">
        <title>{l.kind}</title>
      </polyline>
      {from && (
        <text x={l.at.x} y={l.at.y - 6} class="small">
          {rate(from.rate_out)}
        </text>
      )}
      {waits && (
        <text x={l.at.x} y={l.at.y + 16} class="small">
          backpressure{" "}
          <tspan x={l.at.x} dy="13">
            {share(from!.backpressured)}
          </tspan>
        </text>
      )}
    </g>
  );
}

/** short elides the middle of a name, because names usually differ at the end. */
export function short(name: string, most: number): string {
  const half = (most - 1) >> 1;
  return name.length > most ? `${name.slice(0, most - 1 - half)}…${name.slice(-half)}` : name;
}

interface ChainProps {
  box: Box;
  chain: Graph["chains"][number];
  operators: Map<string, Operator>;
  chosen: string;
  fits: (name: string) => boolean;
  pick: (id: string) => void;
  /** The number of characters that fit when boxes show only names; 0 when they also show metrics. */
  letters: number;
}

function Chain({ box, chain, operators, chosen, fits, pick, letters }: ChainProps) {
  const near = !letters;
  const first = operators.get(chain.operators[0]!.id);
  // The counters are sampled at different moments, so a share can be outside of 0 to 1.
  const busyShare = Math.max(0, Math.min(first?.busy ?? 0, 1));
  const waitingShare = Math.max(0, Math.min(first?.backpressured ?? 0, 1 - busyShare));
  return (
    <g transform={`translate(${box.x} ${box.y})`} class={`chain ${chain.operators.some((o) => operators.get(o.id)?.bottleneck) ? "slow" : ""}`}>
      <rect width={width} height={box.height} rx="8" />
      {first && (
        <>
          <rect class="busy" x="8" y="5" height="4" rx="2" width={(width - 16) * busyShare} />
          <rect class="wait" x={8 + (width - 16) * busyShare} y="5" height="4" width={(width - 16) * waitingShare} />
        </>
      )}
      {chain.operators.map((o, i) => {
        const s = operators.get(o.id);
        const choose = () => pick(o.id);
        return (
          <g
            key={o.id}
            transform={`translate(0 ${head + i * row})`}
            class={`operator ${o.id === chosen ? "chosen" : ""} ${fits(o.name) ? "" : "other"} ${s?.bottleneck ? "bottleneck" : ""}`}
            role="button"
            tabindex={0} // SVG attribute names are case-sensitive.
            aria-pressed={o.id === chosen}
            aria-description={`${o.name}, ${o.kind}${s ? `, busy ${share(s.busy)}${s.bottleneck ? ", bottleneck" : ""}` : ""}`}
            onClick={choose}
            onKeyDown={(e) => (e.key === "Enter" || e.key === " ") && (e.preventDefault(), choose())}
          >
            <rect x="2" width={width - 4} height={row - 2} rx="6" />
            <text x="10" y={near ? 16 : 27} class="name">
              {short(o.name, letters || 28)}{" "}
            </text>
            {near && (
              <>
                <text x="10" y="31" class="small">
                  {s ? `${rate(s.rate_in)} → ${rate(s.rate_out)}` : o.kind}{" "}
                </text>
                <text x={width - 10} y="31" class="small end">
                  × {chain.parallelism}
                </text>
              </>
            )}
          </g>
        );
      })}
    </g>
  );
}
