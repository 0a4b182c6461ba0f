import { useContext, useEffect, useRef, useState } from "preact/hooks";
import { ask, follow, get, type Job, job as jobPath, Refused, type Schemas } from "./api";
import { count } from "./format";
import { useLive } from "./hooks";
import { Me, useMay } from "./me";
import { Dialog, Notice } from "./parts";
import { go, to } from "./place";

type View = Schemas["SQLView"];
type Spec = Schemas["JobSpec"];

const example = `CREATE TABLE clicks (page integer) WITH (connector = 'datagen', 'rows-per-second' = '1000');

SELECT abs(page % 5) AS page, count(*) FROM clicks GROUP BY 1;
`;

const databaseExample = `SELECT name, kind, state FROM weir_catalog.objects ORDER BY name;
`;

/** useKept stores a string across reloads. It avoids the URL, which ends up in browser histories and logs. */
function useKept(name: string, first: string): [string, (text: string) => void] {
  const [text, set] = useState(() => sessionStorage.getItem(name) ?? first);
  return [text, (now) => (sessionStorage.setItem(name, now), set(now))];
}

const refusal = (err: unknown) => (err instanceof Refused ? err : new Refused("internal", String(err)));

/** offset converts a line and column to a string index. Columns count code points; JavaScript counts UTF-16 units. */
function offset(text: string, line: number, column: number): number {
  const lines = text.split("\n");
  const before = lines.slice(0, line - 1).reduce((n, l) => n + l.length + 1, 0);
  return before + [...(lines[line - 1] ?? "")].slice(0, column - 1).join("").length;
}

const written = (name: string) => (/^[a-z_][a-z0-9_]*$/i.test(name) ? name : `"${name.replaceAll('"', '""')}"`);

export function SQL() {
  const served = !!useContext(Me)?.database;
  const [text, write] = useKept("sql", served ? databaseExample : example);
  const [kept, connect] = useKept("sql-database", "weir");
  const database = served ? kept : "";
  const [view, show] = useState<View>();
  const [tables, know] = useState<View["tables"]>([]);
  const [error, fail] = useState<Refused>();
  const [running, setRunning] = useState<AbortController>();
  const editor = useRef<HTMLTextAreaElement>(null);
  useEffect(() => () => running?.abort(), [running]);

  const blame = (m: Schemas["SQLMistake"]) => {
    fail(new Refused("invalid", m.message));
    if (!m.line || !editor.current) return;
    const at = offset(text, m.line, m.column ?? 1);
    editor.current.focus();
    editor.current.setSelectionRange(at, at + (/^[\p{L}\d_]+|^./u.exec(text.slice(at))?.[0].length ?? 0));
  };
  const run = async () => {
    const mine = new AbortController();
    setRunning(mine);
    show(undefined);
    fail(undefined);
    try {
      const [path, body] = database ? ["/v1/database/query", { database, text }] : ["/v1/sql", { text }];
      await follow<View>("POST", path, { body, signal: mine.signal }, (views) => {
        const v = views[views.length - 1]!;
        show(v);
        if (v.tables.length || (v.done && !v.mistake)) know(v.tables); // A typo does not clear the table list.
        if (v.mistake) blame(v.mistake);
      });
    } catch (err) {
      if (!mine.signal.aborted) fail(refusal(err));
    }
    setRunning((now) => (now === mine ? undefined : now));
  };
  const insert = (word: string) => {
    const e = editor.current!;
    e.setRangeText(word, e.selectionStart, e.selectionEnd, "end");
    write(e.value);
    e.focus();
  };
  return (
    <div class="sql">
      <aside aria-label="Tables">
        <h2>Tables</h2>
        {!tables.length && <p class="reason">Run the query to list {database ? "the" : "its"} tables here.</p>}
        {tables.map((t) => (
          <details key={t.name} open>
            <summary>{t.name}</summary>
            {t.columns.map((c) => (
              <button key={c.name} type="button" onClick={() => insert(written(c.name))}>
                {c.name} <small>{c.type}</small>
              </button>
            ))}
          </details>
        ))}
      </aside>
      <div>
        <h1>SQL</h1>
        {served && <ChooseDatabase name={database} choose={(name) => (connect(name), setRunning(undefined), show(undefined), know([]))} />}
        <textarea
          ref={editor}
          aria-label="Query"
          rows={10}
          spellcheck={false}
          value={text}
          onInput={(e) => write(e.currentTarget.value)}
          onKeyDown={(e) => e.key === "Enter" && (e.ctrlKey || e.metaKey) && (e.preventDefault(), run())}
        />
        <p class="buttons">
          <button class="main" onClick={run} title="Ctrl-Enter">
            Run
          </button>
          <button onClick={() => setRunning(undefined)} disabled={!running}>
            Stop
          </button>
          <span class="reason">{view?.columns.length ? said(view, !!running) : running && "Running …"}</span>
        </p>
        {error && <Notice error={error} />}
        {view?.notes?.map((n, i) => (
          <p key={i} class="reason">
            {n}
          </p>
        ))}
        {!!view?.columns.length && <Result of={view} />}
        {!!view?.columns.length && !database && <MakeJob text={text} inserts={!!view.inserts} tables={tables.filter((t) => t.writable).map((t) => t.name)} blame={blame} fail={fail} />}
      </div>
    </div>
  );
}

/** ChooseDatabase selects where the script runs. The empty name stands for no database. */
function ChooseDatabase({ name, choose }: { name: string; choose: (name: string) => void }) {
  const catalog = useLive<Schemas["Catalog"]>((_, signal) => get("/v1/database/catalog", {}, signal), 10_000, []);
  const names = new Set([...(catalog.value?.databases.map((d) => d.name) ?? ["weir"]), name].filter(Boolean));
  const standalone = useMay("submit");
  return (
    <label class="database">
      Database
      <select value={name} onChange={(e) => choose(e.currentTarget.value)}>
        {[...names].map((n) => (
          <option key={n} value={n}>
            {n}
          </option>
        ))}
        {standalone && <option value="">none: preview a job</option>}
      </select>
      {name && standalone && <small>Statements that change the database are committed.</small>}
    </label>
  );
}

function said(v: View, running: boolean): string {
  const some = v.rows.length < v.count ? `, ${count(v.rows.length)} shown` : "";
  const how = running ? (v.live ? "; streaming" : " so far") : v.done ? "" : "; stopped";
  return `${count(v.count)} ${v.count === 1 ? "row" : "rows"}${some}${how}`;
}

function Result({ of }: { of: View }) {
  const kinds = of.columns.map((c) => (/^(smallint|integer|bigint|real|double precision|numeric)[^[]*$/.test(c.type) ? "number" : undefined));
  const nulls = new Set(of.nulls?.map((at) => at.join(" ")));
  return (
    <div class="wide tall" tabIndex={0} role="region" aria-label="Result">
      <table>
        <thead>
          <tr>
            {of.columns.map((c, i) => (
              <th key={i} class={kinds[i]} title={c.type}>
                {c.name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {of.rows.map((row, i) => (
            <tr key={i}>
              {row.map((cell, j) => (
                <td key={j} class={kinds[j]}>
                  {nulls.has(`${i} ${j}`) ? <span class="null">NULL</span> : cell}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

interface Making {
  text: string;
  inserts: boolean;
  /** The writable tables. */
  tables: string[];
  blame: (m: Schemas["SQLMistake"]) => void;
  fail: (error?: Refused) => void;
}

/** MakeJob submits the query as a job that inserts its result into a table. */
function MakeJob({ text, inserts, tables, blame, fail }: Making) {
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
