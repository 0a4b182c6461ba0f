import { useState } from "preact/hooks";
import { all, ask, get, type Done, type Refused, type Schemas } from "./api";
import { Empty } from "./connect";
import { cause, count, date, exact, span } from "./format";
import { useLive } from "./hooks";
import { List } from "./list";
import { useMay } from "./me";
import { Dialog, Facts, Notice, Status } from "./parts";
import { go, to } from "./place";

type Schedule = Schemas["ScheduleInfo"];

const path = (name: string, rest = "") => `/v1/schedules/${encodeURIComponent(name)}${rest}`;

/** dateIn formats a time in a schedule's time zone, or in the browser's if it does not know that zone. */
export function dateIn(us: number | undefined, zone: string | undefined): string {
  if (!us) return "";
  try {
    return new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeStyle: "long", timeZone: zone || "UTC" }).format(us / 1000);
  } catch {
    return date(us);
  }
}

const next = (s: Schedule) => (s.paused ? "paused" : dateIn(s.next, s.spec.time_zone));

const hasFailed = (s: Schedule) => s.runs.at(-1)?.status === "failed";

/** Schedules lists the cron schedules. */
export function Schedules() {
  const list = useLive<Schedule[]>((_, signal) => all("/v1/schedules", signal), 3000, []);
  const may = useMay("submit");
  return (
    <>
      <div class="bar-of-title">
        <h1>Schedules</h1>
        {may && (
          <a class="button" href={to("submit")}>
            Schedule a program
          </a>
        )}
      </div>
      {list.error && <Notice error={list.error} />}
      {list.value?.length === 0 && (
        <Empty title="There are no schedules yet." clients={["http"]}>
          Create one with <code>weir submit --schedule</code>.
        </Empty>
      )}
      {!!list.value?.length && (
        <List
          label="Schedules"
          items={list.value.toSorted((a, b) => Number(hasFailed(b)) - Number(hasFailed(a)))}
          id={(s) => s.spec.job.name}
          tone={(s) => (hasFailed(s) ? "bad" : "")}
          columns={[
            { title: "Job", value: (s) => s.spec.job.name, cell: (s) => <a href={to("schedules", s.spec.job.name)}>{s.spec.job.name}</a> },
            { title: "Schedule", value: (s) => s.spec.cron, cell: (s) => <code>{s.spec.cron}</code>, rest: true },
            { title: "Next run", value: (s) => s.next, cell: next },
            { title: "Last run", value: (s) => s.runs.at(-1)?.time, cell: (s) => dateIn(s.runs.at(-1)?.time, s.spec.time_zone), rest: true },
            { title: "Status", value: (s) => s.runs.at(-1)?.status, cell: (s) => s.runs.length > 0 && <Status of={s.runs.at(-1)!.status} /> },
          ]}
        />
      )}
    </>
  );
}

/** SchedulePage shows a schedule and its run history. */
export function SchedulePage({ name }: { name: string }) {
  const live = useLive<Schedule>((before, signal) => get(path(name), { wait: before?.index, wait_for: before && "5s" }, signal), 200, [name]);
  const s = live.value;
  if (!s) return live.error ? <Notice error={live.error} /> : <p class="empty">Loading …</p>;
  return (
    <>
      <div class="bar-of-title">
        <h1>Schedule of {name}</h1>
        <Actions schedule={s} changed={live.again} />
      </div>
      {live.error && <Notice error={live.error} />}
      <Facts
        of={[
          ["Schedule", <code>{s.spec.cron}</code>],
          ["Time zone", s.spec.time_zone || "UTC"],
          ["Next run", next(s)],
          ["Owner", s.spec.job.by],
          ["Checkpoint location", s.spec.job.state],
        ]}
      />
      {s.runs.length ? <Runs schedule={s} /> : <p class="empty">The job has not run yet.</p>}
    </>
  );
}

function Runs({ schedule: s }: { schedule: Schedule }) {
  const zone = s.spec.time_zone;
  const latest = s.runs.findLast((r) => r.version);
  return (
    <div class="wide tall" tabIndex={0} role="region" aria-label="Run history">
      <table>
        <thead>
          <tr>
            <th>Scheduled for</th>
            <th>Status</th>
            <th class="number">Duration</th>
            <th class="number rest">Records in</th>
            <th class="number rest">Records out</th>
            <th>Details</th>
          </tr>
        </thead>
        <tbody>
          {[...s.runs].reverse().map((r) => (
            <tr key={`${r.time} ${r.version}`} class={r.status === "failed" ? "bad" : ""}>
              <td>{r === latest ? <a href={to("jobs", s.spec.job.name)}>{dateIn(r.time, zone)}</a> : dateIn(r.time, zone)}</td>
              <td>
                <Status of={r.status} />
              </td>
              <td class="number">{r.ended && r.started ? span(r.ended - r.started) : ""}</td>
              <td class="number rest">{r.ended ? exact.format(r.records_in ?? 0) : ""}</td>
              <td class="number rest">{r.ended ? exact.format(r.records_out ?? 0) : ""}</td>
              <td>
                {[
                  r.manual && `started manually${r.by ? ` by ${r.by}` : ""}`,
                  (r.count ?? 0) > 1 && `${count(r.count!)} times, until ${dateIn(r.until, zone)}`,
                  r.reason && cause(r.reason).split("\n")[0],
                ]
                  .filter(Boolean)
                  .join("; ")}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** Actions shows the buttons that change a schedule. They require the submit role. */
function Actions({ schedule: s, changed }: { schedule: Schedule; changed: () => void }) {
  const name = s.spec.job.name;
  const may = useMay("submit");
  const [deleting, confirm] = useState(false);
  const [said, say] = useState("");
  const [error, fail] = useState<Refused>();
  if (!may) return null;
  const send = (request: Promise<Done>, then: () => void) => {
    say("");
    fail(undefined);
    confirm(false);
    request.then((d) => (say(d.message), then()), fail);
  };
  return (
    <div class="actions">
      <button onClick={() => send(ask("POST", path(name, "/run"), { body: {} }), changed)}>Run now</button>
      <button onClick={() => send(ask("POST", path(name, s.paused ? "/resume" : "/pause")), changed)}>{s.paused ? "Resume" : "Pause"}</button>
      <button class="danger" onClick={() => confirm(true)}>
        Delete
      </button>
      {said && <span role="status">{said}</span>}
      {error && <Notice error={error} />}
      {deleting && (
        <Dialog title={`Delete the schedule of ${name}`} close={() => confirm(false)}>
          <p>The schedule and its run history are deleted. The job remains, and a run in progress continues.</p>
          <div class="buttons">
            <button onClick={() => confirm(false)}>Close</button>
            <button class="main danger" onClick={() => send(ask("DELETE", path(name)), () => go(to("schedules")))}>
              Delete
            </button>
          </div>
        </Dialog>
      )}
    </div>
  );
}
