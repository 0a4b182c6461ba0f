import { useContext } from "preact/hooks";
import { ended, get, job as path, type Job } from "./api";
import { Around } from "./around";
import { Actions } from "./actions";
import { Charts } from "./charts";
import { Checkpoints } from "./checkpoints";
import { Endpoints } from "./cluster";
import { Configuration } from "./configuration";
import { Events } from "./events";
import { Findings } from "./findings";
import { ago, cause, count, span } from "./format";
import { Flow } from "./flow";
import { useLive, useNow } from "./hooks";
import { jobNode, LineageOf } from "./lineage";
import { Logs } from "./logs";
import { Facts, Notice, Status, Tabs, type Tab } from "./parts";
import { to } from "./place";

export function JobPage({ name }: { name: string }) {
  const now = useNow();
  const hasStreams = !!useContext(Endpoints).kafka;
  // This is a long poll: the server responds when the job changes, or after five seconds.
  const job = useLive<Job>((before, signal) => get(path(name), { wait: before?.index, wait_for: before && "5s" }, signal), 200, [name]);
  const j = job.value;
  if (!j) return job.error ? <Notice error={job.error} /> : <p class="empty">Loading …</p>;
  const scheduled = j.spec.env?.["WEIR_SCHEDULED_TIME"];
  const tabs: Tab[] = [
    ["flow", "Dataflow", <><Flow job={j} /><Charts name={name} /></>],
    ["checkpoints", "Checkpoints", <Checkpoints job={j} />],
    ["events", "Events", <Events name={name} />],
    ["logs", "Logs", <Logs job={j} />],
    ["configuration", "Configuration", <Configuration job={j} />],
  ];
  if (hasStreams) tabs.push(["lineage", "Lineage", <LineageOf id={jobNode(name)} />]);
  return (
    <>
      <div class="bar-of-title">
        <h1>{name}</h1>
        <Status of={j.status} />
        <Actions job={j} changed={job.again} />
      </div>
      {job.error && <Notice error={job.error} />}
      {j.reason && <Cause job={j} />}
      {j.findings && <Findings of={j.findings} />}
      <Facts
        of={[
          ["Status changed", ago(j.changed, now)],
          ["Duration", ended.includes(j.status) && j.started ? span(j.changed - j.started) : ""],
          ["Scheduled for", scheduled && <a href={to("schedules", name)}>{scheduled}</a>],
          ["Version", count(j.spec.version ?? 1)],
          ["Slots", count(j.slots)],
          ["Attempt", count(j.attempt)],
          ["Restarts", count(j.restarts)],
          ["Latest checkpoint", j.epoch ? `#${count(j.epoch)}` : "none"],
          ["Autoscaler", j.autoscale?.decision],
        ]}
      />
      <Tabs label="Job details" of={tabs} />
    </>
  );
}

/** Cause shows the reason for a job's status and, after a failure, the log lines that led to it. */
function Cause({ job: j }: { job: Job }) {
  const failed = j.allocs?.findLast((a) => a.status.state === "failed");
  return (
    <section class={`cause ${j.status}`} role="status" aria-label="Reason">
      <pre>{cause(j.reason!)}</pre>
      {j.status === "failed" && <Around job={j.spec.name} alloc={failed?.alloc.id} time={j.changed} />}
    </section>
  );
}
