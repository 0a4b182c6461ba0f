import { Fragment } from "preact";
import { all, ended, get, job as path, type Checkpoint, type Graph, type Job } from "./api";
import { CheckpointHistory } from "./checkpoint_history";
import { ago, bytes, count, date, exact, span } from "./format";
import { useLive, useNow } from "./hooks";
import { Notice } from "./parts";
import { choose, usePlace } from "./place";

/** Checkpoints shows the checkpoint history of a running job, and the checkpoints and savepoints in its storage. */
export function Checkpoints({ job }: { job: Job }) {
  const name = job.spec.name;
  const graph = useLive<Graph>((_, signal) => get(path(name, "/graph"), {}, signal), 60_000, [name, job.attempt]);
  const chain = (id: string) =>
    graph.value?.chains
      .find((c) => c.id === id)
      ?.operators.map((o) => o.name)
      .join(" > ") ?? id;
  const names = new Map(graph.value?.chains.flatMap((c) => c.operators.map((o) => [o.id, o.name])));
  return (
    <>
      {!ended.includes(job.status) && <CheckpointHistory job={name} chain={chain} />}
      <section aria-label="Retained checkpoints">
        <h2>Retained checkpoints and savepoints</h2>
        <Retained job={job} chain={chain} names={names} />
      </section>
    </>
  );
}

function Retained({ job, chain, names }: { job: Job; chain: (id: string) => string; names: Map<string, string> }) {
  const now = useNow();
  const name = job.spec.name;
  const kept = useLive<Checkpoint[]>(
    async (_, signal) => {
      const [c, s] = await Promise.all([all<Checkpoint>(path(name, "/checkpoints"), signal), all<Checkpoint>(path(name, "/savepoints"), signal)]);
      // A savepoint is in both lists: one has its size, the other its location.
      const places = new Map(s.map((p) => [p.epoch, p]));
      const both = c.map((p) => (p.kind === "savepoint" ? { ...places.get(p.epoch), ...p, location: places.get(p.epoch)?.location } : p));
      const sized = new Set(both.filter((p) => p.kind === "savepoint").map((p) => p.epoch));
      return [...both, ...s.filter((p) => !sized.has(p.epoch))].sort((a, b) => b.created - a.created);
    },
    5000,
    [name],
  );
  const { query } = usePlace();
  const open = query.get("epoch") ?? "";
  if (!job.spec.state) return <p class="empty">This job has no checkpoint location. Submit it with --state so that it can resume after a failure.</p>;
  if (!kept.value) return kept.error ? <Notice error={kept.error} /> : <p class="empty">Loading …</p>;
  if (!kept.value.length) return <p class="empty">No checkpoint has completed yet.</p>;
  return (
    <div class="wide">
      {kept.error && <Notice error={kept.error} />}
      <table>
        <thead>
          <tr>
            <th class="number">ID</th>
            <th>Kind</th>
            <th>Completed</th>
            <th class="number">Size</th>
            <th class="number">Incremental size</th>
            <th class="number">End-to-end duration</th>
            <th class="number">Tasks</th>
            <th>Location</th>
          </tr>
        </thead>
        <tbody>
          {kept.value.map((c) => (
            <Fragment key={`${c.kind} ${c.epoch} ${c.location}`}>
            <tr>
              <td class="number">
                {c.parts ? (
                  <button class="plain" aria-expanded={open === String(c.epoch)} onClick={() => choose("epoch", open === String(c.epoch) ? "" : String(c.epoch))}>
                    {count(c.epoch)}
                  </button>
                ) : (
                  count(c.epoch)
                )}
              </td>
              <td>{c.kind}</td>
              <td title={date(c.created)}>{ago(c.created, now)}</td>
              <td class="number">{c.bytes ? bytes(c.bytes) : ""}</td>
              <td class="number">{c.added_bytes ? bytes(c.added_bytes) : ""}</td>
              <td class="number">{c.duration ? span(c.duration) : ""}</td>
              <td class="number">{c.tasks ?? ""}</td>
              <td>{c.location && <code>{c.location}</code>}</td>
            </tr>
            {open === String(c.epoch) &&
              c.parts?.chains.map((p) => (
                <tr key={p.chain} class="part">
                  <td />
                  <td colSpan={2}>{chain(p.chain)}</td>
                  <td class="number">{bytes(p.bytes)}</td>
                  <td class="number">{bytes(p.added_bytes)}</td>
                  <td colSpan={3}>
                    snapshot {span(p.took)}, of which synchronous {span(p.pause)}
                  </td>
                </tr>
              ))}
            {open === String(c.epoch) && c.parts?.books && (
              <tr class="part">
                <td />
                <td colSpan={7}>
                  <Books of={c.parts.books} names={names} />
                </td>
              </tr>
            )}
            </Fragment>
          ))}
        </tbody>
      </table>
    </div>
  );
}

type Book = NonNullable<NonNullable<Checkpoint["parts"]>["books"]>[number];

const accounts: [keyof Book, string][] = [
  ["read", "read"],
  ["in", "in"],
  ["out", "out"],
  ["prepared", "pre-committed"],
  ["committed", "committed"],
];

/** Books shows each operator's record counts since the job started. */
function Books({ of, names }: { of: Book[]; names: Map<string, string> }) {
  const order = [...names.keys()]; // of the graph
  const sorted = of.toSorted((a, b) => order.indexOf(a.operator) - order.indexOf(b.operator));
  const used = accounts.filter(([id]) => of.some((b) => b[id] !== undefined));
  return (
    <table class="inner">
      <caption>Record counts since the job started, reconciled at this checkpoint: no record was lost or duplicated</caption>
      <thead>
        <tr>
          <th>Operator</th>
          {used.map(([id, title]) => (
            <th key={id} class="number">
              {title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {sorted.map((b) => (
          <tr key={b.operator}>
            <td>{names.get(b.operator) ?? b.operator}</td>
            {used.map(([id]) => (
              <td key={id} class="number">
                {b[id] === undefined ? "" : exact.format(b[id] as number)}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}
