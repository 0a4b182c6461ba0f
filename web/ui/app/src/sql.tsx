import { useContext, useEffect, useRef, useState } from "preact/hooks";
import { follow, get, refusal, Refused, type Schemas } from "./api";
import { Endpoints } from "./cluster";
import type { Handle } from "./codemirror";
import { Editor } from "./editor";
import { count } from "./format";
import { useLive } from "./hooks";
import { Me, useMay } from "./me";
import { Notice } from "./parts";
import { Result, useWatch, type Display } from "./result";
import { MakeJob } from "./sql_job";
import { History, Tables } from "./sql_side";
import { looksLikeQuery, offset, useHistory, useKept } from "./sql_text";

type View = Schemas["SQLView"];

const example = `CREATE TABLE clicks (page integer) WITH (connector = 'datagen', 'rows-per-second' = '1000');

SELECT abs(page % 5) AS page, count(*) FROM clicks GROUP BY 1;
`;

const databaseExample = `SELECT name, kind, state FROM weir_catalog.objects ORDER BY name;
`;

export function SQL() {
  const served = !!useContext(Me)?.database;
  const [text, write] = useKept("sql", served ? databaseExample : example);
  const [kept, connect] = useKept("sql-database", "weir");
  const database = served ? kept : "";
  const [view, show] = useState<View>();
  const [tables, know] = useState<View["tables"]>([]);
  const [error, fail] = useState<Refused>();
  const [running, setRunning] = useState<AbortController>();
  const [display, setDisplay] = useState<Display>("Table");
  const [live, setLive] = useState(false);
  const [ran, setRan] = useState("");
  const [browsing, browse] = useState(false);
  const mayOmitTables = !!useContext(Endpoints).postgres; // A server of an earlier release rejects the parameter.
  const history = useHistory();
  const editor = useRef<Handle>(undefined);
  const repeatable = !!database && !!view?.done && !view.mistake && looksLikeQuery(ran);
  const watched = useWatch(database, live && repeatable ? ran : "");
  useEffect(() => {
    if (watched.view && repeatable) show({ ...watched.view, done: true });
  }, [watched.view]);
  // The result of an empty script lists the tables.
  useEffect(() => {
    if (!database) return;
    const end = new AbortController();
    const listed = (views: View[]) => know((known) => (known.length ? known : views.at(-1)!.tables));
    follow("POST", "/v1/database/query", { body: { database, text: "" }, signal: end.signal }, listed).catch((err) => end.signal.aborted || fail(refusal(err)));
    return () => end.abort();
  }, [database]);
  useEffect(() => () => running?.abort(), [running]);

  const blame = (m: Schemas["SQLMistake"]) => {
    fail(new Refused("invalid", m.message));
    if (!m.line || !editor.current) return;
    const at = offset(text, m.line, m.column ?? 1);
    editor.current.select(at, at + (/^[\p{L}\d_]+|^./u.exec(text.slice(at))?.[0].length ?? 0));
  };
  const run = async () => {
    const mine = new AbortController();
    setRunning(mine);
    setRan(text);
    history.remember(database, text);
    show(undefined);
    fail(undefined);
    try {
      const [path, body] = database ? ["/v1/database/query", { database, text }] : ["/v1/sql", { text }];
      const sameTables = mayOmitTables && !!database && looksLikeQuery(text);
      await follow<View>("POST", path, { body, query: { omit_tables: sameTables || undefined }, signal: mine.signal }, (views) => {
        const v = views[views.length - 1]!;
        show(v);
        if (v.tables.length || (v.done && !v.mistake && !sameTables)) know(v.tables); // A typo does not clear the table list.
        if (v.mistake) blame(v.mistake);
      });
    } catch (err) {
      if (!mine.signal.aborted) fail(refusal(err));
    }
    setRunning((now) => (now === mine ? undefined : now));
  };
  const use = (name: string) => {
    if (name === database) return;
    connect(name);
    setRunning(undefined);
    show(undefined);
    know([]);
  };
  const draw = (next: Display) => {
    if (display === "Table" && next !== "Table") setLive(true);
    setDisplay(next);
  };
  const writable = tables.filter((t) => t.writable).map((t) => t.name);
  return (
    <div class="sql">
      <div class="workspace">
        <div class="bar-of-title">
          <h1>SQL</h1>
          {served && <ChooseDatabase name={database} choose={use} />}
        </div>
        <Editor label="Query" text={text} write={write} run={run} tables={tables} handle={editor} />
        <div class="bar-of-title">
          <button class="main" onClick={run}>
            Run
          </button>
          <button onClick={() => setRunning(undefined)} disabled={!running}>
            Stop
          </button>
          <button onClick={() => browse(true)}>History</button>
          {running && !view?.columns.length && <span class="reason">Running …</span>}
          <small class="actions rest">Ctrl+Enter runs the script. Ctrl+Space completes a name.</small>
        </div>
        {browsing && <History past={history.past} clear={history.clear} pick={(p) => (use(p.database), write(p.text))} close={() => browse(false)} />}
        {error && <Notice error={error} />}
        {watched.error && <Notice error={watched.error} />}
        {!!view?.notes?.length && <pre class="reason notes" tabIndex={0}>{view.notes.join("\n")}</pre>}
        {!!view?.columns.length && (
          <Result of={view} display={display} setDisplay={draw}>
            <span class="reason">{said(view, !!running)}</span>
            {repeatable ? (
              <label class="inline actions">
                <input type="checkbox" checked={live} onChange={() => setLive(!live)} /> Live
              </label>
            ) : (
              database && view.done && display !== "Table" && <small class="actions">Only the chart of a single query stays live.</small>
            )}
          </Result>
        )}
        {!!view?.columns.length && !database && <MakeJob text={text} inserts={!!view.inserts} tables={writable} blame={blame} fail={fail} />}
      </div>
      <Tables of={tables} none={database ? "The tables of the database appear here." : "Run the script to list its tables here."} insert={(name) => editor.current?.insert(name)} />
    </div>
  );
}

/** ChooseDatabase selects where the script runs. The empty name stands for no database. */
function ChooseDatabase({ name, choose }: { name: string; choose: (name: string) => void }) {
  const catalog = useLive<Schemas["Catalog"]>((_, signal) => get("/v1/database/catalog", {}, signal), 10_000, []);
  const names = new Set([...(catalog.value?.databases.map((d) => d.name) ?? ["weir"]), name].filter(Boolean));
  const standalone = useMay("submit");
  return (
    <label class="inline">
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
