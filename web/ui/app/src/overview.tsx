import { useContext } from "preact/hooks";
import { describeStream, ended, get, mostItems, type Agent, type Database, type Job, type Schemas, type Stream } from "./api";
import { clusterName, Endpoints, jobProblem, jobTone, objectProblem, objectTone, severity, toDatabase, toGroup, toObject, type Tone } from "./cluster";
import { agentTone, useAll, useCatalog, useGroups, useHealth, usePart, useStreams } from "./cluster";
import { Addresses } from "./connect";
import { bytes, count, counted, exact, rate } from "./format";
import { List } from "./list";
import { Status } from "./parts";
import { to } from "./place";

interface Problem {
  tone: Tone;
  name: string;
  kind: string;
  state: string;
  text?: string;
  href: string;
}

const ofJob = (j: Job): Problem => ({ tone: jobTone(j), name: j.spec.name, kind: "job", state: j.status, text: jobProblem(j), href: to("jobs", j.spec.name) });

const ofAgent = (a: Agent): Problem => ({
  tone: agentTone(a), name: a.node.name, kind: "agent", state: a.status, href: to("agents"),
  text: a.status === "lost" ? "It has stopped sending heartbeats." : "It cannot write to its data directory.",
});

/** A single server is not expected to tolerate a failure. */
function ofServers(h: Schemas["HealthCluster"]): Problem {
  const warnings = [
    h.voters > 1 && h.tolerance === 0 && "The cluster cannot tolerate another failure",
    ...h.nodes.map((n) => n.role !== "worker" && n.problem && `${n.name}: ${n.problem}`),
  ].filter(Boolean);
  return { tone: warnings.length ? "odd" : "", name: "Servers", kind: "service", state: "degraded", text: warnings.join(" · "), href: to("agents") };
}

function ofSchedule(s: Schemas["ScheduleInfo"]): Problem {
  const run = s.runs.at(-1);
  const name = s.spec.job.name;
  const tone = run?.status === "failed" ? "bad" : run?.status === "missed" ? "odd" : "";
  return { tone, name, kind: "schedule", state: run?.status ?? "", text: run?.reason, href: to("schedules", name) };
}

const ofDatabase = (d: Database): Problem[] => [
  { tone: d.error ? "bad" : "", name: d.name, kind: "database", state: "retrying", text: d.error, href: toDatabase(d.name) },
  ...d.objects.map((o) => ({ tone: objectTone(o), name: clusterName(d.name, o), kind: o.kind, state: o.state ?? "", text: objectProblem(o), href: toObject(d.name, o.id) })),
];

const ofExport = (s: Stream): Problem => ({
  tone: s.export?.error ? "bad" : "", name: s.name, kind: "Iceberg export", state: "failed", text: s.export?.error, href: to("streams", s.name),
});

function ofStorage(s: Schemas["StreamStatus"]): Problem {
  const failures = [
    s.problem,
    s.offline_partitions && `Offline partitions: ${s.offline_partitions}`,
    s.unavailable && `Fragments without a reachable replica: ${s.unavailable}`,
  ].filter(Boolean);
  const warnings = [
    s.under_replicated && `Fragments with fewer than three replicas: ${s.under_replicated}`,
    s.misconfigured?.length && `Servers whose storage settings differ from the leader's: ${s.misconfigured.join(", ")}`,
    ...(s.brokers ?? []).map((b) => b.problem && `Broker ${b.name}: ${b.problem}`),
    ...(s.nodes ?? []).map((n) => n.problem && `${n.name}: ${n.problem}`),
  ].filter(Boolean);
  const tone = failures.length ? "bad" : warnings.length ? "odd" : "";
  return { tone, name: "Stream storage", kind: "service", state: failures.length ? "failed" : "degraded", text: [...failures, ...warnings].join(" · "), href: to("streams") };
}

/** Each exported stream takes a request, so only so many are checked. */
const mostExports = 50;

const sum = <T,>(items: T[], of: (item: T) => number) => items.reduce((n, item) => n + of(item), 0);

/** Overview is the start page: the health of the whole cluster, failures first. */
export function Overview() {
  const has = useContext(Endpoints);
  const jobs = useAll<Job>("/v1/jobs");
  const agents = useAll<Agent>("/v1/nodes");
  const health = useHealth();
  const schedules = useAll<Schemas["ScheduleInfo"]>("/v1/schedules");
  const catalog = useCatalog();
  const streams = useStreams();
  const groups = useGroups();
  const storage = usePart("kafka", async (signal) => [await get<Schemas["StreamStatus"]>("/v1/stream-status", {}, signal)], []);
  const exported = (streams.value ?? []).filter((s) => s.config["iceberg.location"]).map((s) => s.name);
  const describe = (signal: AbortSignal) => Promise.all(exported.slice(0, mostExports).map((name) => describeStream(name, signal)));
  const exports = usePart("kafka", describe, [], [exported.join()]);

  // A part that cannot be read is a failure itself, so that the page never calls an unknown cluster healthy.
  const parts = [
    { name: "Scheduler", page: "jobs", reads: [jobs, agents, health, schedules] },
    { name: "SQL server", page: "views", reads: [catalog] },
    { name: "Stream storage", page: "streams", reads: [streams, groups, storage, exports] },
  ];
  const unavailable = parts.map(({ name, page, reads }): Problem => {
    const error = reads.find((r) => r.error)?.error;
    return { tone: error ? "bad" : "", name, kind: "service", state: "unavailable", text: error?.message, href: to(page) };
  });
  const loading = parts.some((p) => p.reads.some((r) => !r.value && !r.error));
  const problemsOf = {
    agents: [...(agents.value ?? []).map(ofAgent), ...(health.value ? [ofServers(health.value)] : [])],
    streams: [...(storage.value ?? []).map(ofStorage), ...(exports.value ?? []).map(ofExport)],
    views: (catalog.value?.databases ?? []).flatMap(ofDatabase),
    jobs: [...(jobs.value ?? []).map(ofJob), ...(schedules.value ?? []).map(ofSchedule)],
  };
  const problems = [unavailable, ...Object.values(problemsOf)].flat().filter((p) => p.tone).sort((a, b) => severity(a.tone) - severity(b.tone));
  const objects = (catalog.value?.databases ?? []).flatMap((d) => d.objects);
  const ofKind = (...kinds: string[]) => objects.filter((o) => kinds.includes(o.kind)).length;
  const active = (jobs.value ?? []).filter((j) => !ended.includes(j.status));
  const ready = (agents.value ?? []).filter((a) => a.status === "ready");
  return (
    <>
      <div class="bar-of-title">
        <h1>Overview</h1>
        <span role="status" class="verdict">
          {problems.length ? <Tally of={problems} /> : loading ? "Checking …" : <span class="status ok">Everything is healthy</span>}
        </span>
      </div>
      {(exported.length > mostExports || [jobs, schedules, streams].some((l) => (l.value?.length ?? 0) >= mostItems)) && (
        <p class="reason">This page checks only the first {exact.format(mostItems)} jobs, schedules and streams, and the first {mostExports} Iceberg exports.</p>
      )}
      {problems.length > 0 && (
        <List
          label="Problems"
          scope="problems-"
          items={problems}
          pageSize={8}
          id={(p) => `${p.href} ${p.name} ${p.state}`}
          tone={(p) => p.tone}
          note={(p) => p.text}
          columns={[
            { title: "Needs attention", value: (p) => p.name, cell: (p) => <a href={p.href}>{p.name}</a> },
            { title: "Kind", value: (p) => p.kind },
            { title: "State", value: (p) => p.state, cell: (p) => <Status of={p.state} /> },
          ]}
        />
      )}
      <div class="tiles">
        {has.kafka && streams.value && (
          <Tile page="streams" title="Streams" value={streams.value.length} problems={problemsOf.streams}
            detail={`${counted(sum(streams.value, (s) => s.records), "record")}, ${bytes(sum(streams.value, (s) => s.bytes))}`} />
        )}
        {has.postgres && catalog.value && (
          <Tile page="views" title="Views" value={ofKind("materialized view", "view")} problems={problemsOf.views}
            detail={`${counted(ofKind("table", "external table"), "table")}, ${counted(ofKind("source"), "source")}, ${counted(ofKind("sink"), "sink")}`} />
        )}
        {jobs.value && (
          <Tile page="jobs" title="Active jobs" value={active.length} problems={problemsOf.jobs}
            detail={`input ${rate(sum(active, (j) => j.newest?.rate_in ?? 0))}, ${count(jobs.value.length - active.length)} ended`} />
        )}
        {agents.value && (
          <Tile page="agents" title="Ready agents" value={ready.length} problems={problemsOf.agents}
            detail={`${sum(ready, (a) => a.slots_used)} of ${counted(sum(ready, (a) => a.node.slots), "slot")} in use`} />
        )}
      </div>
      <div class="panels">
        <Ranking title="Largest streams" say={bytes} of={(streams.value ?? []).map((s) => [s.name, to("streams", s.name), s.bytes])} />
        <Ranking title="Consumer lag" say={(n) => counted(n, "record")} of={(groups.value?.items ?? []).map((g) => [g.name, toGroup(g.name), g.lag])} />
        <section class="card" aria-label="Connect">
          <h2>Connect</h2>
          <Addresses of={["kafka", "postgres", "registry", "http"]} />
        </section>
      </div>
    </>
  );
}

/** Tally counts failures and warnings. */
export function Tally({ of }: { of: { tone: Tone }[] }) {
  const failures = of.filter((p) => p.tone === "bad").length;
  const warnings = of.filter((p) => p.tone === "odd").length;
  return (
    <>
      {failures > 0 && <span class="status bad">{counted(failures, "failure")}</span>} {warnings > 0 && <span class="status odd">{counted(warnings, "warning")}</span>}
    </>
  );
}

function Tile({ page, title, value, detail, problems }: { page: string; title: string; value: number; detail: string; problems: Problem[] }) {
  return (
    <a class="card tile" href={to(page)}>
      <span>{title}</span>
      <span class="figure">
        <strong>{exact.format(value)}</strong> <Tally of={problems} />
      </span>
      <small>{detail}</small>
    </a>
  );
}

function Ranking({ title, of, say }: { title: string; of: [name: string, href: string, value: number][]; say: (n: number) => string }) {
  const top = of.filter(([, , value]) => value > 0).sort((a, b) => b[2] - a[2]).slice(0, 6);
  if (!top.length) return null;
  return (
    <section class="card" aria-label={title}>
      <h2>{title}</h2>
      <ol class="ranking">
        {top.map(([name, href, value]) => (
          <li key={name} style={{ "--share": `${(100 * value) / top[0]![2]}%` }}>
            <a href={href}>{name}</a> <span class="number">{say(value)}</span>
          </li>
        ))}
      </ol>
    </section>
  );
}
