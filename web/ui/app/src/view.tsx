import { useState } from "preact/hooks";
import { get, type DatabaseObject, type Schemas } from "./api";
import { hasRows, objectProblem, progress, qualified, toDatabase } from "./cluster";
import { Diagram, type Edge, type Node } from "./diagram";
import { Editor } from "./editor";
import { ago, backlog, bytes, count, counted, date, exact, span } from "./format";
import { useLive, useNow } from "./hooks";
import { LineageOf, objectNode } from "./lineage";
import { List } from "./list";
import { useMay } from "./me";
import { Facts, Notice, Pending, Status, Tabs, Title, type Tab } from "./parts";
import { Result, useWatch, type Display } from "./result";
import { openQuery, quoted } from "./sql_text";

interface Props {
  database: string;
  of: DatabaseObject;
}

const sampleSize = 100;

const sampleQuery = (o: DatabaseObject) => `SELECT * FROM ${quoted(o.schema)}.${quoted(o.name)} LIMIT ${sampleSize}`;

/** ObjectPage shows a table, source, view, index or sink. */
export function ObjectPage({ database, of: o }: Props) {
  const now = useNow();
  const mayRead = useMay("data");
  const queryable = mayRead && !["sink", "index", "job"].includes(o.kind);
  const stored = hasRows(o);
  const hasJob = !!o.state && o.kind !== "table";
  const tabs: Tab[] = [];
  if (queryable) tabs.push(["rows", "Rows", <Sample database={database} of={o} />], ["columns", "Columns", <Columns database={database} of={o} />]);
  if (hasJob) tabs.push(["operators", "Operators", <Operators database={database} of={o} />]);
  tabs.push(["lineage", "Lineage", <LineageOf id={objectNode(database, o.id)} />]);
  if (o.definition) tabs.push(["definition", "Definition", <Editor label="SQL definition" text={o.definition} />]);
  return (
    <>
      <Title list="views" href={toDatabase(database)} name={qualified(o)}>
        <span class="tag">{o.kind}</span>
        {o.state && <Status of={o.state} />}
        {queryable && (
          <div class="actions">
            <button onClick={() => openQuery(database, sampleQuery(o))}>Open in the editor</button>
          </div>
        )}
      </Title>
      {objectProblem(o) && <p class={o.error ? "notice" : "findings"}>{objectProblem(o)}</p>}
      <section class="card" aria-label="Details">
        <Facts
          of={[
            ["Database", database],
            ["Rows", stored ? exact.format(o.rows) : ""],
            ["Size", stored ? bytes(o.bytes) : ""],
            ["Keyed state", o.state_bytes ? bytes(o.state_bytes) : ""],
            ["Lag", o.lag_seconds === undefined ? "" : span(o.lag_seconds * 1e6)],
            ["Changed", o.changed > 0 ? ago(o.changed, now) : ""],
            ["Watermark", o.watermark === undefined ? o.state && "none" : date(o.watermark)],
            ["Watermark held back by", o.watermark_held_by],
            ["Backfill", progress(o) === undefined ? "" : `${exact.format(o.backfill_rows ?? 0)} of ${exact.format(o.backfill_total ?? 0)} rows`],
            ["Backlog", backlog(o)],
            ["Changes read", hasJob && o.inputs.length ? exact.format(o.rows_in) : ""],
            ["Changes emitted", hasJob && stored ? exact.format(o.rows_out) : ""],
            ["Busy in total", o.busy_seconds ? span(o.busy_seconds * 1e6) : ""],
            ["Last bad record", o.last_bad_record],
            ["Last late row", o.last_late_record],
          ]}
        />
      </section>
      <Tabs label="Object details" of={tabs} />
    </>
  );
}

function Sample({ database, of: o }: Props) {
  const [display, setDisplay] = useState<Display>("Table");
  // Rows that are not stored may be expensive to compute, or come from another system.
  const [wanted, want] = useState(!!o.state && o.kind !== "external table");
  const failed = o.state === "failed";
  const { view, error } = useWatch(database, wanted && !failed ? sampleQuery(o) : "");
  if (failed) return <p class="empty">The rows cannot be read until the failure is resolved.</p>;
  if (!wanted) {
    return (
      <p class="empty">
        The rows of this {o.kind} are computed by a query. <button onClick={() => want(true)}>Show sample rows</button>
      </p>
    );
  }
  if (!view || error) return <Pending error={error} />;
  return (
    <Result of={view} display={display} setDisplay={setDisplay}>
      <span class="reason">{view.rows.length < view.count || view.count === sampleSize ? "A sample of " : ""}{counted(view.rows.length, "row")}; live</span>
    </Result>
  );
}

const useDetails = (database: string, id: string) =>
  useLive<Schemas["InspectObject"]>((_, signal) => get("/v1/database/object", { database, id }, signal), 3000, [database, id]);

function Columns({ database, of: o }: Props) {
  const { value, error } = useDetails(database, o.id);
  if (!value) return <Pending error={error} />;
  return (
    <List
      label="Columns"
      scope="columns-"
      items={value.columns}
      id={(c) => c.name}
      note={(c) => c.comment}
      columns={[
        { title: "Column", value: (c) => c.name },
        { title: "Type", value: (c) => c.type, cell: (c) => <code>{c.type}</code> },
        { title: "Nullable", value: (c) => (c.not_null ? "no" : "yes") },
      ]}
    />
  );
}

function Operators({ database, of }: Props) {
  const { value, error } = useDetails(database, of.id);
  const [chosen, choose] = useState("");
  if (!value) return <Pending error={error} />;
  if (!value.operators.length) return <p class="empty">No job is running for this {of.kind}.</p>;
  const nodes = value.operators.map((o): Node => ({
    id: o.id, name: o.name.replace(/ \(relation\)$/, ""), kind: "", detail: `${count(o.rows_in)} in, ${count(o.rows_out)} out`, tone: "",
  }));
  const edges = value.operators.flatMap((o) => o.inputs.map((from): Edge => [from, o.id]));
  return (
    <div class="beside">
      {error && <Notice error={error} />}
      <Diagram label="Operator graph" down nodes={nodes} edges={edges} chosen={chosen} pick={(id) => choose(id === chosen ? "" : id)} />
      <List
        label="Operators"
        scope="operators-"
        items={value.operators.filter((o) => !chosen || o.id === chosen)}
        id={(o) => o.id}
        note={(o) => o.arguments}
        columns={[
          { title: "Operator", value: (o) => o.name },
          { title: "Subtasks", value: (o) => o.parallelism, number: true, rest: true },
          { title: "Rows in", value: (o) => o.rows_in, number: true },
          { title: "Rows out", value: (o) => o.rows_out, number: true },
          { title: "State", value: (o) => o.state_bytes, cell: (o) => o.state_bytes > 0 && bytes(o.state_bytes), number: true, rest: true },
        ]}
      />
    </div>
  );
}
