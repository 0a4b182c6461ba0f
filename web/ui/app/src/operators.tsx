import type { Operator } from "./api";
import { backlog, bytes, count, mark, rate, share } from "./format";
import { useNow } from "./hooks";
import { Meter } from "./parts";
import { choose, usePlace } from "./place";

interface Column {
  id: string;
  title: string;
  number?: boolean;
  /** The sort key, in descending order; absent if the column is not sortable. */
  by?: (o: Operator) => number;
  /** The cell's text, for a column that is shown only if some operator has a value in it. */
  optional?: (o: Operator) => string;
}

const columns: Column[] = [
  { id: "", title: "Operator" },
  { id: "subtasks", title: "Subtasks", number: true, by: (o) => o.parallelism },
  { id: "in", title: "In", number: true, by: (o) => o.rate_in },
  { id: "out", title: "Out", number: true, by: (o) => o.rate_out },
  { id: "busy", title: "Busy (chain)", by: (o) => o.busy },
  { id: "self", title: "Self time", number: true, by: (o) => o.self_busy ?? 0 },
  { id: "waits", title: "Backpressured", by: (o) => o.backpressured },
  { id: "late", title: "Watermark", by: (o) => -(o.watermark ?? 0) },
  { id: "state", title: "State size", number: true, by: (o) => o.state_bytes },
  { id: "backlog", title: "Backlog", number: true, by: (o) => o.backlog_records ?? o.backlog_bytes ?? -1, optional: backlog },
  { id: "late-records", title: "Late", number: true, by: (o) => o.late_records ?? 0, optional: (o) => (o.late_records ? count(o.late_records) : "") },
  { id: "bad-records", title: "Bad", number: true, by: (o) => o.bad_records ?? 0, optional: (o) => (o.bad_records ? count(o.bad_records) : "") },
];

/** Operators shows the operators as a table, in graph order or sorted by a column. */
export function Operators({ of, chosen, find, pick }: { of: Operator[]; chosen: string; find: string; pick: (id: string) => void }) {
  const now = useNow();
  const { query } = usePlace();
  const sorted = columns.find((c) => c.id === (query.get("sort") ?? ""));
  const present = columns.filter((c) => !c.optional || of.some(c.optional));
  const text = find.toLowerCase();
  const shown = of.filter((o) => o.name.toLowerCase().includes(text) || o.id.includes(text) || o.id === chosen);
  if (sorted?.by) shown.sort((a, b) => sorted.by!(b) - sorted.by!(a));
  const name = (id: string) => of.find((o) => o.id === id)?.name ?? id;
  return (
    <div class="wide tall" tabIndex={0} role="region" aria-label="Operators">
      <table>
        <thead>
          <tr>
            {present.map((c) => (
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
              <td class="number">{o.self_busy !== undefined && share(o.self_busy)}</td>
              <td>
                <Meter of={o.backpressured} title="backpressured" kind="wait" />
              </td>
              <td>
                {mark(o.watermark, now)}
                {o.held_by && o.held_by !== o.id && <div class="reason">held back by {name(o.held_by)}</div>}
              </td>
              <td class="number">{o.state_bytes ? bytes(o.state_bytes) : ""}</td>
              {present.map(
                (c) =>
                  c.optional && (
                    <td key={c.id} class="number">
                      {c.optional(o)}
                    </td>
                  ),
              )}
            </tr>
          ))}
        </tbody>
      </table>
      {!shown.length && <p class="empty">No operator matches the filter.</p>}
    </div>
  );
}
