import { get, type DatabaseObject, type Job, type Refused, type Schemas } from "./api";
import { clusterName, jobProblem, jobTone, objectProblem, objectTone, severity, toGroup, toObject } from "./cluster";
import { useAll, useCatalog, useGroups, usePart, useStreams } from "./cluster";
import { Empty } from "./connect";
import { Diagram, neighbours, reach, reversed, type Edge, type Node } from "./diagram";
import { backlog, counted, exact } from "./format";
import { List } from "./list";
import { Notice, Pending, Status } from "./parts";
import { choose, to, usePlace } from "./place";

interface Member extends Node {
  state?: string;
  problem?: string;
  /** What it has not read yet, in all its inputs together. */
  behind?: string;
}

interface Graph {
  /** Failures come first. */
  nodes: Member[];
  edges: Edge[];
  gaps: string[];
  error?: Refused;
}

export const streamNode = (name: string) => `stream/${name}`;
export const jobNode = (name: string) => `job/${name}`;
export const objectNode = (database: string, id: string) => `object/${database}/${id}`;

function objectDetail(o: DatabaseObject): string {
  if (o.state !== "ready" || o.kind === "job") return o.state ?? "";
  return o.kind === "sink" ? counted(o.rows_in, "change") : counted(o.rows, "row");
}

/** useLineage joins the lists of a cluster into one graph. */
function useLineage(): Graph | undefined {
  const jobs = useAll<Job>("/v1/jobs");
  const streams = useStreams();
  const groups = useGroups();
  const catalog = useCatalog();
  const links = usePart<Schemas["InspectLineage"]>("kafka", (signal) => get("/v1/lineage", {}, signal), { links: [] });
  const reads = [jobs, streams, groups, catalog, links];
  if (reads.some((r) => !r.value && !r.error)) return undefined;
  const nodes: Member[] = [];
  const edges: Edge[] = [];
  for (const { name, records } of streams.value ?? []) {
    nodes.push({ id: streamNode(name), name, kind: "stream", detail: counted(records, "record"), tone: "", href: to("streams", name) });
  }
  for (const j of jobs.value ?? []) {
    const name = j.spec.name;
    const health = { tone: jobTone(j), state: j.status, problem: jobProblem(j), behind: j.newest && backlog(j.newest) };
    nodes.push({ id: jobNode(name), name, kind: "job", detail: j.status, href: to("jobs", name), ...health });
  }
  for (const d of catalog.value?.databases ?? []) {
    for (const o of d.objects) {
      const id = objectNode(d.name, o.id);
      const health = { tone: objectTone(o), state: o.state, problem: objectProblem(o), behind: backlog(o) };
      nodes.push({ id, name: clusterName(d.name, o), kind: o.kind, detail: objectDetail(o), href: toObject(d.name, o.id), ...health });
      edges.push(...o.inputs.map((from): Edge => [objectNode(d.name, from), id]));
    }
  }
  for (const g of groups.value?.items ?? []) {
    const id = `group/${g.name}`;
    const behind = counted(g.lag, "record");
    nodes.push({ id, name: g.name, kind: "consumer group", detail: `${behind} behind`, tone: "", href: toGroup(g.name), state: g.state, behind });
    edges.push(...g.streams.map((name): Edge => [streamNode(name), id]));
  }
  for (const l of links.value?.links ?? []) {
    const other = l.job ? jobNode(l.job) : objectNode(l.database!, l.object!);
    edges.push(l.writes ? [other, streamNode(l.stream)] : [streamNode(l.stream), other]);
  }
  const known = new Set(nodes.map((n) => n.id));
  nodes.sort((a, b) => severity(a.tone) - severity(b.tone));
  return { nodes, edges: edges.filter((e) => e.every((id) => known.has(id))), gaps: links.value?.gaps ?? [], error: reads.find((r) => r.error)?.error };
}

function Gaps({ of }: { of: Graph }) {
  return (
    <>
      {of.error && <Notice error={of.error} />}
      {of.gaps.length > 0 && <p class="reason">{of.gaps.join(" ")}</p>}
    </>
  );
}

/** The layout of more nodes would take too long. */
const most = 300;

/** Around draws some nodes with everything upstream and downstream of them. */
function Around({ graph, ids, chosen, pick }: { graph: Graph; ids: string[]; chosen?: string; pick?: (id: string) => void }) {
  const related = new Set([...reach(ids, neighbours(reversed(graph.edges))), ...reach(ids, neighbours(graph.edges))]);
  const drawn = new Set([...related].slice(0, most));
  return (
    <>
      {related.size > most && <p class="reason">The graph shows {most} of {exact.format(related.size)} objects. Select one to see its own lineage.</p>}
      <Diagram label="Lineage graph" nodes={graph.nodes.filter((n) => drawn.has(n.id))} edges={graph.edges} chosen={chosen} pick={pick} />
    </>
  );
}

/** LineageOf draws the lineage of one node, with links to the pages of the others. */
export function LineageOf({ id }: { id: string }) {
  const graph = useLineage();
  if (!graph) return <Pending />;
  return (
    <>
      <Gaps of={graph} />
      <Around graph={graph} ids={[id]} chosen={id} />
    </>
  );
}

/** Lineage is the page with the graph of the whole cluster. */
export function Lineage() {
  const graph = useLineage();
  const { query } = usePlace();
  const find = query.get("find") ?? "";
  const onlyProblems = query.has("problems");
  if (!graph) return <Pending />;
  const chosen = graph.nodes.find((n) => n.id === query.get("node"));
  // Whole pipelines follow each other, so that a graph that is cut off keeps its edges.
  const adjacent = neighbours([...graph.edges, ...reversed(graph.edges)]);
  const connected = new Set<string>();
  for (const n of graph.nodes) {
    if (!connected.has(n.id) && (n.tone || adjacent.has(n.id))) reach([n.id], adjacent).forEach((id) => connected.add(id));
  }
  const filtered = !!find || onlyProblems;
  const matches = graph.nodes.filter((n) => n.name.toLowerCase().includes(find.toLowerCase()) && (!onlyProblems || n.tone));
  const ids = chosen ? [chosen.id] : filtered ? matches.map((n) => n.id) : [...connected];
  const omitted = chosen || filtered ? 0 : graph.nodes.length - connected.size;
  const filter = (name: string, value: string) => {
    choose("node", "");
    choose(name, value);
  };
  return (
    <>
      <div class="bar-of-title">
        <h1>Lineage</h1>
        <input type="search" placeholder="Search by name" aria-label="Search by name" value={find} onInput={(e) => filter("find", e.currentTarget.value)} />
        <label class="inline">
          <input type="checkbox" checked={onlyProblems} onChange={() => filter("problems", onlyProblems ? "" : "1")} /> Only failures and warnings
        </label>
        {omitted > 0 && <small class="actions">Not shown: {counted(omitted, "object")} without connections</small>}
      </div>
      <Gaps of={graph} />
      {chosen && (
        <section class="card details" aria-label="Selection">
          <div class="bar-of-title">
            <h2>{chosen.name}</h2>
            {chosen.state && <Status of={chosen.state} />}
            <div class="actions">
              <a class="button main" href={chosen.href}>Open the {chosen.kind}</a>
              <button onClick={() => choose("node", "")}>Show all</button>
            </div>
          </div>
          {chosen.problem && <pre>{chosen.problem}</pre>}
        </section>
      )}
      {ids.length ? (
        <Around graph={graph} ids={ids} chosen={chosen?.id} pick={(id) => choose("node", id === chosen?.id ? "" : id)} />
      ) : filtered ? (
        <p class="empty">Nothing matches the filter.</p>
      ) : (
        <Empty title="Nothing is connected yet." clients={["kafka", "postgres"]}>
          The graph appears when a job, a view or a consumer group reads a stream or a table.
        </Empty>
      )}
    </>
  );
}

/** Readers lists the consumer groups, jobs and sources that read a stream, and the jobs and sinks that write it. */
export function Readers({ stream }: { stream: string }) {
  const graph = useLineage();
  if (!graph) return <Pending />;
  const list = (label: string, edges: Edge[], none: string) => {
    const ids = new Set(neighbours(edges).get(streamNode(stream)));
    if (!ids.size) return <p class="reason">{none}</p>;
    return (
      <List
        label={label}
        scope={`${label.toLowerCase()}-`}
        items={graph.nodes.filter((n) => ids.has(n.id))}
        id={(n) => n.id}
        tone={(n) => n.tone}
        note={(n) => n.problem}
        columns={[
          { title: "Name", value: (n) => n.name, cell: (n) => <a href={n.href}>{n.name}</a> },
          { title: "Kind", value: (n) => n.kind },
          { title: "State", value: (n) => n.state, cell: (n) => n.state && <Status of={n.state} /> },
          { title: "Backlog in all its inputs", cell: (n) => n.behind, number: true, rest: true },
        ]}
      />
    );
  };
  return (
    <>
      <Gaps of={graph} />
      <h2>Readers</h2>
      {list("Readers", graph.edges, "No consumer group, job or source reads this stream.")}
      <h2>Writers</h2>
      {list("Writers", reversed(graph.edges), "No job or sink writes this stream. Kafka producers are not listed.")}
    </>
  );
}
