import { useMemo } from "preact/hooks";
import { ended, get, job as path, type Graph, type Job, type Operator, type Stats } from "./api";
import { CDCSources } from "./cdc";
import { Drawing } from "./drawing";
import { edgesOf, type Edge } from "./edges";
import { Ended } from "./ended";
import { FlameGraph } from "./flame";
import { backlog, bytes, count, mark, rate } from "./format";
import { useLive, useNow } from "./hooks";
import { useMay } from "./me";
import { Operators } from "./operators";
import { Facts, Meter, Notice } from "./parts";
import { choose, usePlace } from "./place";
import { Records } from "./sample";
import { Subtasks } from "./subtasks";
import { Totals } from "./totals";

/** Flow shows the job graph with the operators' metrics, as a drawing or as a table. */
export const Flow = ({ job }: { job: Job }) => (ended.includes(job.status) ? <Ended job={job} /> : <Live job={job} />);

function Live({ job }: { job: Job }) {
  const name = job.spec.name;
  const { query } = usePlace();
  const asTable = query.get("as") === "table";
  const chosen = query.get("operator") ?? "";
  const find = query.get("find") ?? "";
  const on = [name, job.attempt, job.status, job.slots, job.spec.version];
  const graph = useLive<Graph>((_, signal) => get(path(name, "/graph"), {}, signal), 60_000, on);
  const stats = useLive<Stats>((_, signal) => get(path(name, "/stats"), {}, signal), 2000, on);
  const operators = useMemo(() => new Map((stats.value?.operators ?? []).map((o) => [o.id, o])), [stats.value]);
  const edges = useMemo(() => (graph.value ? edgesOf(graph.value) : []), [graph.value]);
  if (!graph.value) return graph.error ? <Notice error={graph.error} /> : <p class="empty">Loading …</p>;
  const all = stats.value?.operators ?? [];
  const slow = all.filter((o) => o.bottleneck);
  const one = operators.get(chosen);
  const pick = (id: string) => choose("operator", id === chosen ? "" : id);
  return (
    <section aria-label="Dataflow">
      <div class="bar-of-title">
        <p class="finding" role="status">
          {slow.length > 0 && (
            <>
              Bottleneck:{" "}
              {slow.map((o, i) => (
                <>
                  {i > 0 && ", "}
                  <button class="plain" onClick={() => choose("operator", o.id)}>
                    {o.name}
                  </button>
                </>
              ))}
              . It limits the job's throughput.
            </>
          )}
        </p>
        {all.length > 8 && (
          <input type="search" placeholder="Find an operator" aria-label="Find an operator" value={find} onInput={(e) => choose("find", e.currentTarget.value)} />
        )}
        <div class="switch" role="group" aria-label="Show as">
          <button aria-pressed={!asTable} onClick={() => choose("as", "")}>
            Graph
          </button>
          <button aria-pressed={asTable} onClick={() => choose("as", "table")}>
            Table
          </button>
        </div>
      </div>
      {asTable ? (
        <Operators of={all} chosen={chosen} find={find} pick={pick} />
      ) : (
        <Drawing graph={graph.value} operators={operators} chosen={chosen} find={find} pick={pick} />
      )}
      {one && <Details job={name} operator={one} all={operators} edges={edges} key={chosen} />}
      <CDCSources of={all} />
      {stats.value && <Totals of={stats.value} />}
    </section>
  );
}

interface Detailed {
  job: string;
  operator: Operator;
  all: Map<string, Operator>;
  edges: Edge[];
}

function Details({ job, operator: o, all, edges }: Detailed) {
  const now = useNow();
  const admin = useMay("admin");
  const data = useMay("data");
  return (
    <section class="card" aria-label={`Operator ${o.name}`}>
      <h2>{o.name}</h2>
      <Facts
        of={[
          ["Kind", o.kind],
          ["Subtasks", count(o.parallelism)],
          ["Records in", `${count(o.records_in)}, ${rate(o.rate_in)}`],
          ["Records out", `${count(o.records_out)}, ${rate(o.rate_out)}`],
          ["Backlog", backlog(o)],
          ["Late records", o.late_records ? count(o.late_records) : ""],
          ["Bad records", o.bad_records ? count(o.bad_records) : ""],
          ["Busy (chain)", <Meter of={o.busy} title="busy" />],
          ["Self time", o.self_busy === undefined ? "" : <Meter of={o.self_busy} title="busy in this operator, without the rest of its chain" />],
          ["Busiest subtask", <Meter of={o.busiest} title="busy" />],
          ["Backpressured", <Meter of={o.backpressured} title="backpressured" kind="wait" />],
          ["Watermark", mark(o.watermark, now)],
          ["Watermark held back by", o.held_by && (all.get(o.held_by)?.name ?? o.held_by)],
          ["State size", o.state_bytes ? bytes(o.state_bytes) : ""],
          ["ID", <code>{o.id}</code>],
        ]}
      />
      <Subtasks job={job} operator={o.id} />
      {data && <Edges job={job} operator={o.id} all={all} edges={edges} />}
      {admin && <FlameGraph job={job} operator={o.id} />}
    </section>
  );
}

/** Edges offers samples of an operator's input and output records. */
function Edges({ job, operator, all, edges }: Omit<Detailed, "operator"> & { operator: string }) {
  const { query } = usePlace();
  const mine = edges.filter((e) => e.from === operator || e.to === operator);
  const open = mine.find((e) => e.id === query.get("edge"));
  const name = (id: string) => all.get(id)?.name ?? id;
  return (
    <div>
      <div class="edges" role="group" aria-label="Sample records">
        Sample records{" "}
        {mine.map((e) => (
          <button key={e.id} title={e.kind} aria-pressed={e === open} onClick={() => choose("edge", e === open ? "" : e.id)}>
            {e.to === operator ? `from ${name(e.from)}` : `to ${name(e.to)}`}
          </button>
        ))}
      </div>
      {open && <Records job={job} edge={open.id} key={open.id} />}
    </div>
  );
}
