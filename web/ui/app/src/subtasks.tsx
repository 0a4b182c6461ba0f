import { get, job as path, type Schemas } from "./api";
import { bytes, count, mark, rate } from "./format";
import { useLive, useNow } from "./hooks";
import { Meter, Notice } from "./parts";

/** Subtasks shows the metrics of each subtask of an operator. Uneven rows reveal skew. */
export function Subtasks({ job, operator }: { job: string; operator: string }) {
  const now = useNow();
  const list = useLive<Schemas["SubtaskList"]>((_, signal) => get(path(job, "/subtasks"), { operator }, signal), 3000, [job, operator]);
  if (!list.value) return list.error ? <Notice error={list.error} /> : null;
  return (
    <div class="wide tall subtasks" tabIndex={0} role="region" aria-label="Subtasks">
      {list.error && <Notice error={list.error} />}
      <table>
        <thead>
          <tr>
            <th class="number">Subtask</th>
            <th>Executor</th>
            <th class="number">Records in</th>
            <th class="number">In</th>
            <th class="number">Records out</th>
            <th class="number">Out</th>
            <th>Busy</th>
            <th>Backpressured</th>
            <th>Watermark</th>
            <th class="number">State size</th>
          </tr>
        </thead>
        <tbody>
          {list.value.items.map((s) => (
            <tr key={s.subtask}>
              <td class="number">{s.subtask}</td>
              <td>{s.alloc}</td>
              <td class="number">{count(s.records_in)}</td>
              <td class="number">{rate(s.rate_in)}</td>
              <td class="number">{count(s.records_out)}</td>
              <td class="number">{rate(s.rate_out)}</td>
              <td>
                <Meter of={s.busy} title="busy" />
              </td>
              <td>
                <Meter of={s.backpressured} title="backpressured" kind="wait" />
              </td>
              <td>{mark(s.watermark, now)}</td>
              <td class="number">{s.state_bytes ? bytes(s.state_bytes) : ""}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
