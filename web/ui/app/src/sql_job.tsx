import { useState } from "preact/hooks";
import { ask, follow, type Job, job as jobPath, refusal, Refused, type Schemas } from "./api";
import { Dialog } from "./parts";
import { go, to } from "./place";
import { useKept } from "./sql_text";

type View = Schemas["SQLView"];
type Spec = Schemas["JobSpec"];

interface Making {
  text: string;
  inserts: boolean;
  /** The writable tables. */
  tables: string[];
  blame: (m: Schemas["SQLMistake"]) => void;
  fail: (error?: Refused) => void;
}

/** MakeJob submits the query as a job that inserts its result into a table. */
export function MakeJob({ text, inserts, tables, blame, fail }: Making) {
  const [state, place] = useKept("sql-state", "");
  const [busy, work] = useState(false);
  const [replacing, confirm] = useState<Replacement>();
  if (!inserts && !tables.length) {
    return (
      <p class="reason">
        To run this query as a job, define a sink table: <code>CREATE TABLE name (…) WITH (connector = …)</code>.
      </p>
    );
  }
  const attempt = async (action: () => Promise<void>) => {
    work(true);
    fail(undefined);
    try {
      await action();
    } catch (err) {
      fail(refusal(err));
    }
    work(false);
  };
  const submit = async (spec: Spec) => {
    await ask("POST", "/v1/jobs", { query: { request: crypto.randomUUID() }, body: spec });
    go(to("jobs", spec.name));
  };
  const make = async (form: FormData) => {
    let last: View | undefined;
    await follow<View>("POST", "/v1/sql", { body: { text, job: true, into: form.get("into") ?? undefined } }, (views) => (last = views[views.length - 1]));
    if (last?.mistake) blame(last.mistake);
    if (!last?.job) return;
    const spec: Spec = {
      ...last.job,
      name: String(form.get("name")).trim() || last.job.name,
      state: state.trim() || last.job.state,
      fresh: form.has("fresh"),
      env: { ...last.job.env, ...(form.has("drop") && { WEIR_SQL_ALLOW_DROPPED_STATE: "1" }) },
    };
    const plan = await ask<Schemas["Submitted"]>("POST", "/v1/jobs", { query: { dry_run: true }, body: { ...spec, replace: true } });
    if (plan.finished) throw new Refused("conflict", `The job ${spec.name} finished in an earlier run.`, "Start it with empty state, or choose another name.");
    if (plan.version === 1) return submit(spec);
    const existing = await ask<Job>("GET", jobPath(spec.name));
    confirm({ spec, existing, notes: plan.notes ?? [] });
  };
  return (
    <>
      <form class="card" onSubmit={(e) => (e.preventDefault(), attempt(() => make(new FormData(e.target as HTMLFormElement))))}>
        {!inserts && (
          <label>
            Sink table
            <select name="into" required>
              <option value="" />
              {tables.map((t) => (
                <option key={t} value={t}>{t}</option>
              ))}
            </select>
          </label>
        )}
        <label>
          Job name <input name="name" placeholder="insert-into-TABLE" />
        </label>
        <label>
          Checkpoint location <input value={state} onInput={(e) => place(e.currentTarget.value)} placeholder="s3://bucket/weir" />
        </label>
        <label>
          <input type="checkbox" name="fresh" /> Start with empty state (--fresh)
        </label>
        <label>
          <input type="checkbox" name="drop" /> Allow an edit to drop state (--allow-dropped-state)
        </label>
        <button disabled={busy}>{busy ? "Submitting …" : "Submit as job"}</button>
      </form>
      {replacing && (
        <ConfirmReplace
          {...replacing}
          close={() => confirm(undefined)}
          replace={() => (confirm(undefined), attempt(() => submit({ ...replacing.spec, replace: true })))}
        />
      )}
    </>
  );
}

/** Replacement is a submission whose name an existing job has. */
interface Replacement {
  spec: Spec;
  existing: Job;
  /** The results of a dry run. */
  notes: string[];
}

function ConfirmReplace({ spec, existing, notes, close, replace }: Replacement & { close: () => void; replace: () => void }) {
  const script = !existing.spec.artifact && existing.spec.args?.[0] === "sql" ? existing.spec.args[1] : undefined;
  return (
    <Dialog title={`Replace the job ${spec.name}?`} close={close}>
      <p>
        A job with this name exists and is {existing.status}. To keep it, close this dialog and choose another name. It runs{" "}
        {script ? "this script:" : "a program."}
      </p>
      {script && <textarea aria-label="Script of the existing job" rows={6} readOnly value={script} />}
      <p role="status">Dry run: {notes.join("; ")}.</p>
      <div class="buttons">
        <button type="button" onClick={close}>
          Close
        </button>
        <button type="button" class="main danger" onClick={replace}>
          Replace
        </button>
      </div>
    </Dialog>
  );
}
