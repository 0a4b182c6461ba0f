import type { Operator } from "./api";
import { bytes, mark, rate } from "./format";
import { useNow } from "./hooks";
import { Meter } from "./parts";
import { choose, usePlace } from "./place";

interface Column {
  id: string;
  title: string;
  number?: boolean;
  /** The sort key, in descending order; absent if the column is not sortable. */
  by?: (o: Operator) => number;
}

const columns: Column[] = [
  { id: "", title: "Operator" },
  { id: "subtasks", title: "Subtasks", number: true, by: (o) => o.parallelism },
  { id: "in", title: "In", number: true, by: (o) => o.rate_in },
  { id: "out", title: "Out", number: true, by: (o) => o.rate_out },
  { id: "busy", title: "Busy", by: (o) => o.busy },
  { id: "waits", title: "Backpressured", by: (o) => o.backpressured },
  { id: "late", title: "Watermark", by: (o) => -(o.watermark ?? 0) },
  { id: "state", title: "State size", number: true, by: (o) => o.state_bytes },
];

/** Operators shows the operators as a table, in graph order or sorted by a column. */
export function Operators({ of, chosen, find, pick }: { of: Operator[]; chosen: string; find: string; pick: (id: string) => void }) {
  const now = useNow();
  const { query } = usePlace();
  const sorted = columns.find((c) => c.id === (query.get("sort") ?? ""));
  const text = find.toLowerCase();
  const shown = of.filter((o) => o.name.toLowerCase().includes(text) || o.id.includes(text) || o.id === chosen);
  if (sorted?.by) shown.sort((a, b) => sorted.by!(b) - sorted.by!(a));
  const name = (id: string) => of.find((o) => o.id === id)?.name ?? id;
  return (
    <div class="wide tall" tabIndex={0} role="region" aria-label="Operators">
      <table>
        <thead>
          <tr>
            {columns.map((c) => (
              <th key={c.id} class={c.number ? "number" : ""} aria-sort={c === sorted ? (c.by ? "descending" : "none") : undefined}>
                <button class="sort" onClick={() => choose("sort", c.id)} title={c.by ? "Sort in descending order" : "Sort in graph order"}>
                  {c.title}
                  {c === sorted && c.by && " ↓"}
                </button>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {shown.map((o) => (
            <tr key={o.id} class={o.bottleneck ? "slow" : ""} aria-current={o.id === chosen}>
              <td>
                <button class="plain" onClick={() => pick(o.id)}>
                  {o.name}
                </button>
                {o.bottleneck && <span class="tag">bottleneck</span>}
              </td>
              <td class="number">{o.parallelism}</td>
              <td class="number">{rate(o.rate_in)}</td>
              <td class="number">{rate(o.rate_out)}</td>
              <td>
                <Meter of={o.busy} title="busy" />
              </td>
              <td>
                <Meter of={o.backpressured} title="backpressured" kind="wait" />
              </td>
              <td>
                {mark(o.watermark, now)}
                {o.held_by && o.held_by !== o.id && <div class="reason">held back by {name(o.held_by)}</div>}
              </td>
              <td class="number">{o.state_bytes ? bytes(o.state_bytes) : ""}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {!shown.length && <p class="empty">No operator matches the filter.</p>}
    </div>
  );
}
