import { Fragment } from "preact";
import { all, type Job } from "./api";
import { ago, backlog, cause, count, rate, span } from "./format";
import { useLive, useNow } from "./hooks";
import { useMay } from "./me";
import { Meter, Notice, Status } from "./parts";
import { choose, to, usePlace } from "./place";

const running = ["running", "starting", "stopping", "pending"];

/** rank orders jobs: failed, with warnings, not yet running, running, ended. */
function rank(j: Job): number {
  if (j.status === "failed") return 0;
  if (running.includes(j.status)) return j.findings ? 1 : j.status === "running" ? 3 : 2;
  return 4;
}

export function Jobs() {
  const now = useNow();
  const { query } = usePlace();
  const may = useMay("submit");
  const jobs = useLive<Job[]>((_, signal) => all("/v1/jobs", signal), 3000, []);
  const text = query.get("find")?.toLowerCase() ?? "";
  const state = query.get("state") ?? "";
  const shown = (jobs.value ?? [])
    .filter((j) => j.spec.name.toLowerCase().includes(text))
    .filter((j) => !state || (state === "active" ? running.includes(j.status) : state === "failed" ? j.status === "failed" : !running.includes(j.status)))
    .sort((a, b) => rank(a) - rank(b) || b.changed - a.changed || a.spec.name.localeCompare(b.spec.name));
  return (
    <>
      <div class="bar-of-title">
        <h1>Jobs</h1>
        <input type="search" placeholder="Find a job" aria-label="Find a job" value={text} onInput={(e) => choose("find", e.currentTarget.value)} />
        <select aria-label="Filter by status" value={state} onChange={(e) => choose("state", e.currentTarget.value)}>
          <option value="">all</option>
          <option value="active">active</option>
          <option value="failed">failed</option>
          <option value="ended">ended</option>
        </select>
        {may && (
          <a class="button" href={to("submit")}>
            Submit a program
          </a>
        )}
      </div>
      {jobs.error && <Notice error={jobs.error} />}
      {jobs.value && !shown.length && (
        <p class="empty">{jobs.value.length ? "No job matches the filter." : "There are no jobs yet. Submit one with weir submit."}</p>
      )}
      {shown.length > 0 && (
        <div class="wide">
          <table>
            <thead>
              <tr>
                <th>Job</th>
                <th>Status</th>
                <th>Since</th>
                <th class="number rest">Records in</th>
                <th class="number">Event-time lag</th>
                <th class="number rest">Backlog</th>
                <th class="rest">Busiest task</th>
                <th class="number rest">Restarts</th>
                <th class="number rest">Latest checkpoint</th>
              </tr>
            </thead>
            <tbody>
              {shown.map((j) => {
                const mark = j.status === "failed" ? "bad" : j.findings ? "odd" : "";
                return (
                  <Fragment key={j.spec.name}>
                    <tr class={mark}>
                      <td>
                        <a href={to("jobs", j.spec.name)}>{j.spec.name}</a>
                      </td>
                      <td>
                        <Status of={j.status} />
                      </td>
                      <td class="when">{ago(j.changed, now)}</td>
                      <td class="number rest">{j.newest ? rate(j.newest.rate_in) : ""}</td>
                      <td class="number">{j.newest?.lag !== undefined ? span(j.newest.lag) : ""}</td>
                      <td class="number rest">{j.newest && backlog(j.newest)}</td>
                      <td class="rest">{j.newest && <Meter of={j.newest.busiest} title="busy" />}</td>
                      <td class="number rest">{count(j.restarts)}</td>
                      <td class="number rest">{j.epoch ? count(j.epoch) : "none"}</td>
                    </tr>
                    {(j.reason || j.findings) && (
                      <tr class={`why ${mark}`}>
                        <td colSpan={9}>
                          {j.reason && <div>{cause(j.reason).split("\n")[0]}</div>}
                          {j.findings?.map((f) => (
                            <div key={f.kind}>
                              <strong>{f.text}</strong> {f.hint}
                            </div>
                          ))}
                        </td>
                      </tr>
                    )}
                  </Fragment>
                );
              })}
            </tbody>
          </table>
        </div>
      )}
    </>
  );
}
