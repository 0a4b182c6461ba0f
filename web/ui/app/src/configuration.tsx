import type { Job } from "./api";
import { ago, date } from "./format";
import { useNow } from "./hooks";
import { Facts, Status } from "./parts";
import { to } from "./place";

export function Configuration({ job }: { job: Job }) {
  const now = useNow();
  const s = job.spec;
  const list = (of: Record<string, string> | undefined) => of && Object.entries(of).map(([k, v]) => <div><code>{`${k}=${v}`}</code></div>);
  return (
    <>
      <section class="card">
        <h2>Job specification</h2>
        <Facts
          of={[
            ["Program", s.artifact ? <code>{s.artifact}</code> : "built into weir"],
            ["Arguments", s.args?.length ? <code>{s.args.join(" ")}</code> : ""],
            ["Environment", list(s.env)],
            ["Secrets", list(s.secrets)],
            ["Parallelism", s.parallelism],
            ["Slots per executor", s.slots_per_executor || ""],
            ["Checkpoint location", s.state ? <code>{s.state}</code> : "none: the job restarts with empty state after a failure"],
            ["From savepoint", s.from && <code>{s.from}</code>],
            ["Zone", s.zone],
            ["Submitted", s.submitted ? `${date(s.submitted)}${s.by ? ` by ${s.by}` : ""}` : ""],
            ["Result", job.result && <pre>{job.result}</pre>],
          ]}
        />
      </section>
      {(job.versions?.length ?? 0) > 1 && <Versions of={job.versions!} />}
      <section class="wide">
        <h2>Executors</h2>
        <table>
          <thead>
            <tr>
              <th>Executor</th>
              <th>Agent</th>
              <th>Status</th>
              <th class="number">Slots</th>
              <th>Created</th>
              <th>Exit reason</th>
            </tr>
          </thead>
          <tbody>
            {(job.allocs ?? []).map((a) => (
              <tr key={a.alloc.id}>
                <td>
                  <a href={`${to("jobs", s.name)}?tab=logs&alloc=${encodeURIComponent(a.alloc.id)}`}>{a.alloc.id}</a>
                  {a.alloc.coordinator && <span class="tag">coordinator</span>}
                </td>
                <td>{a.node_name}</td>
                <td>
                  <Status of={a.status.state} />
                </td>
                <td class="number">{a.alloc.slots}</td>
                <td>{ago(a.created, now)}</td>
                <td>{a.status.exit && <pre>{a.status.exit}</pre>}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </section>
    </>
  );
}

/** Versions lists the retained versions of a job, latest first. */
function Versions({ of }: { of: NonNullable<Job["versions"]> }) {
  const now = useNow();
  return (
    <section class="wide">
      <h2>Versions</h2>
      <table>
        <thead>
          <tr>
            <th class="number">Version</th>
            <th>Submitted</th>
            <th>Program</th>
            <th>Arguments</th>
            <th class="number">Parallelism</th>
            <th />
          </tr>
        </thead>
        <tbody>
          {of.toReversed().map(({ spec: s, ran }) => (
            <tr key={s.version}>
              <td class="number">{s.version}</td>
              <td>
                {s.submitted ? ago(s.submitted, now) : ""} {s.by && `by ${s.by}`}
              </td>
              <td>
                <code title={s.artifact}>{s.artifact?.slice(0, 19)}</code>
              </td>
              <td>
                <code>{s.args?.join(" ")}</code>
              </td>
              <td class="number">{s.parallelism}</td>
              <td>{!ran && "never ran"}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}
