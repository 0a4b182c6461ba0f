import { useMemo } from "preact/hooks";
import type { Job } from "./api";
import { Drawing } from "./drawing";
import { exact } from "./format";
import { choose, usePlace } from "./place";

/** Ended shows the graph and the record counts of a job that has ended. */
export function Ended({ job }: { job: Job }) {
  const { query } = usePlace();
  const chosen = query.get("operator") ?? "";
  const s = job.summary;
  // Each poll returns a new object, and the layout is computed again for each new graph.
  const graph = useMemo(() => s?.graph, [job.spec.version, job.changed, !!s?.graph]);
  if (!s) {
    const exiting = job.allocs?.some((a) => a.status.state === "running");
    return <p class="empty">{exiting ? "The executors are exiting …" : "The job has ended without reporting its graph and record counts."}</p>;
  }
  return (
    <section aria-label="Dataflow">
      {graph && <Drawing graph={graph} operators={new Map()} chosen={chosen} find="" pick={(id) => choose("operator", id === chosen ? "" : id)} />}
      {s.partial && <p role="status">The counts are incomplete: an executor was lost before it reported them.</p>}
      <div class="wide tall" tabIndex={0} role="region" aria-label="Record counts">
        <table>
          <thead>
            <tr>
              <th>Operator</th>
              <th class="number">Subtasks</th>
              <th class="number">Records in</th>
              <th class="number">Records out</th>
            </tr>
          </thead>
          <tbody>
            {s.operators.map((o) => (
              <tr key={o.id}>
                <td>{o.id === chosen ? <strong>{o.name}</strong> : o.name}</td>
                <td class="number">{exact.format(o.subtasks)}</td>
                <td class="number">{exact.format(o.records_in)}</td>
                <td class="number">{exact.format(o.records_out)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}
