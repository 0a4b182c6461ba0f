import { useState } from "preact/hooks";
import { ask, ended, job as path, type Done, type Job, Refused, type Schemas } from "./api";
import { useMay } from "./me";
import { Dialog, Notice } from "./parts";
import { go, to } from "./place";

interface Action {
  id: string;
  title: string;
  /** The description in the confirmation dialog. A dry run on the server adds details. */
  says: (j: Job) => string;
  field?: { name: string; label: string; first: (j: Job) => string; number?: boolean; required?: boolean };
  tries?: boolean;
  danger?: boolean;
  extra?: Record<string, unknown>;
  at?: string;
  /** Sends the request, for actions that have no route below the job. */
  send?: (j: Job, dry: boolean) => Promise<Done>;
}

const resumes = (j: Job) => (j.spec.state ? "from the latest checkpoint" : "from the beginning, because the job has no checkpoint location");

const actions: Action[] = [
  {
    id: "rescale",
    title: "Rescale",
    says: (j) => `The job stops briefly and restarts ${resumes(j)}.`,
    field: { name: "parallelism", label: "Parallelism", first: (j) => String(j.slots), number: true, required: true },
    tries: true,
  },
  {
    id: "save",
    title: "Savepoint",
    says: () => "The job keeps running while its state is copied to a savepoint. This program or a modified one can be started from the savepoint.",
    field: { name: "location", label: "Savepoint location (default: next to the checkpoints)", first: () => "" },
  },
  { id: "restart", title: "Restart", says: (j) => `All tasks stop and restart ${resumes(j)}.` },
  {
    id: "rollback",
    title: "Roll back",
    says: (j) => `An earlier version of the program replaces the current one and starts ${resumes(j)}.`,
    field: { name: "version", label: "Version (default: the previous one)", first: () => "", number: true },
    tries: true,
  },
  { id: "stop", title: "Stop", says: () => "The sources stop reading, all records in flight are processed and committed, and then the job ends.", danger: true },
  {
    id: "drain",
    at: "save",
    title: "Stop with savepoint",
    says: () => "The job takes a savepoint and then ends. No records are read after the savepoint.",
    field: { name: "location", label: "Savepoint location (default: next to the checkpoints)", first: () => "" },
    extra: { stop: true },
    danger: true,
  },
  { id: "cancel", title: "Cancel", says: () => "The job ends immediately. Uncommitted output is discarded.", danger: true },
];

/** The actions for a job that has ended. */
const after: Action[] = [
  {
    id: "again",
    title: "Resubmit",
    says: (j) => `The same program starts ${resumes(j)}.`,
    tries: true,
    send: async (j, dry) => {
      const { version, submitted, by, ...spec } = j.spec; // The server sets these fields.
      const s = await ask<Schemas["Submitted"]>("POST", "/v1/jobs", { query: dry ? { dry_run: true } : { request: crypto.randomUUID() }, body: spec });
      return { message: (s.notes ?? []).join("; "), index: s.index };
    },
  },
  ...actions.filter((a) => a.id === "rollback"),
  {
    id: "delete",
    title: "Delete",
    says: () => "The job is removed from the cluster, with its versions, events and checkpoints at weir://. Other checkpoints, its savepoints and its schedule remain.",
    danger: true,
    send: async (j) => {
      const d = await ask<Done>("DELETE", path(j.spec.name));
      go(to("jobs"));
      return d;
    },
  },
];

const active = ["pending", "starting", "running"];

/** Actions shows the buttons that change a job. They require the submit role. */
export function Actions({ job, changed }: { job: Job; changed: () => void }) {
  const may = useMay("submit");
  const [chosen, choose] = useState<Action>();
  const [said, say] = useState("");
  if (!may) return null;
  const usable = active.includes(job.status) ? actions : ended.includes(job.status) ? after : [];
  return (
    <div class="actions">
      {usable.map((a) => (
        <button key={a.id} class={a.danger ? "danger" : ""} onClick={() => (say(""), choose(a))}>
          {a.title}
        </button>
      ))}
      {said && <span role="status">{said}</span>}
      {chosen && (
        <Confirm
          job={job}
          action={chosen}
          close={() => choose(undefined)}
          done={(d) => {
            say([d.message, d.location].filter(Boolean).join(": "));
            choose(undefined);
            changed();
          }}
        />
      )}
    </div>
  );
}

function Confirm({ job, action: a, close, done }: { job: Job; action: Action; close: () => void; done: (d: Done) => void }) {
  const [value, set] = useState(a.field?.first(job) ?? "");
  const [would, say] = useState("");
  const [error, fail] = useState<Refused>();
  const [busy, work] = useState(false);
  const send = async (dry: boolean) => {
    const body: Record<string, unknown> = { ...a.extra };
    if (a.field && value !== "") body[a.field.name] = a.field.number ? Number(value) : value;
    if (dry) body.dry_run = true;
    work(true);
    fail(undefined);
    try {
      const d = a.send ? await a.send(job, dry) : await ask<Done>("POST", path(job.spec.name, `/${a.at ?? a.id}`), a.field || a.extra ? { body } : {});
      if (dry) say(d.message);
      else done(d);
    } catch (err) {
      fail(err as Refused);
    }
    work(false);
  };
  const ready = !a.tries || !!would;
  return (
    <Dialog title={`${a.title}: ${job.spec.name}`} close={close}>
      <form onSubmit={(e) => (e.preventDefault(), send(!ready))}>
        <p>{a.says(job)}</p>
        {a.field && (
          <label>
            {a.field.label}{" "}
            <input
              name={a.field.name}
              inputMode={a.field.number ? "numeric" : "text"}
              pattern={a.field.number ? "[0-9]+" : undefined}
              required={a.field.required}
              value={value}
              onInput={(e) => (set(e.currentTarget.value), say(""))}
            />
          </label>
        )}
        {would && <p role="status">Dry run: {would}.</p>}
        {error && <Notice error={error} />}
        <div class="buttons">
          <button type="button" onClick={close}>
            Close
          </button>
          <button class={a.danger ? "main danger" : "main"} disabled={busy}>
            {busy ? "Working …" : ready ? a.title : "Preview"}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
