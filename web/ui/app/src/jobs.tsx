import type { Job } from "./api";
import { jobProblem, jobTone, useAll } from "./cluster";
import { Empty } from "./connect";
import { ago, backlog, count, rate, span } from "./format";
import { useNow } from "./hooks";
import { Filter, List } from "./list";
import { useMay } from "./me";
import { Meter, Notice, Status } from "./parts";
import { to, usePlace } from "./place";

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
  const jobs = useAll<Job>("/v1/jobs");
  const state = query.get("state") ?? "";
  const shown = (jobs.value ?? [])
    .filter((j) => !state || (state === "active" ? running.includes(j.status) : state === "failed" ? j.status === "failed" : !running.includes(j.status)))
    .sort((a, b) => rank(a) - rank(b) || b.changed - a.changed || a.spec.name.localeCompare(b.spec.name));
  return (
    <>
      <div class="bar-of-title">
        <h1>Jobs</h1>
        {may && (
          <a class="button" href={to("submit")}>
            Submit a program
          </a>
        )}
      </div>
      {jobs.error && <Notice error={jobs.error} />}
      {jobs.value?.length === 0 && (
        <Empty title="There are no jobs yet." clients={["http"]}>
          Submit a program or a SQL script with <code>weir submit</code>.
        </Empty>
      )}
      {!!jobs.value?.length && (
        <List
          label="Jobs"
          items={shown}
          id={(j) => j.spec.name}
          tone={jobTone}
          note={jobProblem}
          columns={[
            { title: "Job", value: (j) => j.spec.name, cell: (j) => <a href={to("jobs", j.spec.name)}>{j.spec.name}</a> },
            { title: "Status", value: (j) => j.status, cell: (j) => <Status of={j.status} /> },
            { title: "Since", value: (j) => j.changed, cell: (j) => ago(j.changed, now), number: true },
            { title: "Records in", value: (j) => j.newest?.rate_in, cell: (j) => j.newest && rate(j.newest.rate_in), number: true, rest: true },
            { title: "Event-time lag", value: (j) => j.newest?.lag, cell: (j) => j.newest?.lag !== undefined && span(j.newest.lag), number: true, rest: true },
            { title: "Backlog", value: (j) => j.newest?.backlog_records ?? j.newest?.backlog_bytes, cell: (j) => j.newest && backlog(j.newest), number: true, rest: true },
            { title: "Busiest task", value: (j) => j.newest?.busiest, cell: (j) => j.newest && <Meter of={j.newest.busiest} title="busy" />, number: true, rest: true },
            { title: "Restarts", value: (j) => j.restarts, number: true, rest: true },
            { title: "Latest checkpoint", value: (j) => j.epoch, cell: (j) => (j.epoch ? count(j.epoch) : "none"), number: true, rest: true },
          ]}
        >
          <Filter name="state" label="Filter by status" all="any status" options={["active", "failed", "ended"]} />
        </List>
      )}
    </>
  );
}
