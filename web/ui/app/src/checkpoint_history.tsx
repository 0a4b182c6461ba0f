import { Fragment } from "preact";
import { useState } from "preact/hooks";
import { get, job as path, type Schemas } from "./api";
import { ago, bytes, count, date, span } from "./format";
import { useLive, useNow } from "./hooks";
import { Facts, Notice, Status } from "./parts";

type Item = Schemas["CheckpointStats"];

/** The number of completed checkpoints that are listed until the user asks for all. Others are always listed. */
const few = 10;

/** CheckpointHistory shows the recent checkpoints of a running job, latest first. chain returns the name of a chain. */
export function CheckpointHistory({ job, chain }: { job: string; chain: (id: string) => string }) {
  const now = useNow();
  const history = useLive<Schemas["CheckpointHistory"]>((_, signal) => get(path(job, "/checkpoints/history"), {}, signal), 2000, [job]);
  const [open, show] = useState("");
  const [everything, showAll] = useState(false);
  const h = history.value;
  if (!h) return history.error ? <Notice error={history.error} /> : <p class="empty">Loading …</p>;
  const items = h.items.toReversed();
  const completed = items.filter((c) => c.status === "completed");
  const id = (c: Item) => `${c.attempt} ${c.epoch}`;
  const shown = items.filter((c) => everything || completed.indexOf(c) < few || id(c) === open);
  const longest = (of: (c: Item) => number) => (completed.length ? span(Math.max(...completed.map(of))) : "");
  return (
    <section aria-label="Checkpoint history">
      <h2>History</h2>
      {history.error && <Notice error={history.error} />}
      <Facts
        of={[
          ["Completed", count(h.completed)],
          ["Pending", count(items.filter((c) => c.status === "pending").length)],
          ["Aborted", count(h.aborted)],
          ["Longest recent duration", longest((c) => c.duration)],
          ["Longest recent start delay", longest((c) => c.start_delay)],
        ]}
      />
      <div class="wide">
        <table>
          <thead>
            <tr>
              <th class="number">ID</th>
              <th>Status</th>
              <th>Triggered</th>
              <th class="number">Acknowledged</th>
              <th class="number">End-to-end duration</th>
              <th class="number" title="The longest time that the barrier took to reach a task and be aligned">
                Start delay
              </th>
              <th class="number">Incremental size</th>
              <th>Details</th>
            </tr>
          </thead>
          <tbody>
            {shown.map((c) => (
              <Fragment key={id(c)}>
                <tr class={c.status === "aborted" ? "bad" : ""}>
                  <td class="number">
                    {c.chains ? (
                      <button class="plain" aria-expanded={open === id(c)} onClick={() => show(open === id(c) ? "" : id(c))}>
                        {c.epoch}
                      </button>
                    ) : (
                      c.epoch
                    )}
                  </td>
                  <td>
                    <Status of={c.status} />
                    {c.kind !== "checkpoint" && <span class="tag">{c.kind}</span>}
                  </td>
                  <td class="when" title={date(c.triggered)}>
                    {ago(c.triggered, now)}
                  </td>
                  <td class="number">
                    {c.acknowledged} of {c.tasks}
                  </td>
                  <td class="number">{span(c.duration)}</td>
                  <td class="number">{c.acknowledged === c.tasks && span(c.start_delay)}</td>
                  <td class="number">{c.added_bytes ? bytes(c.added_bytes) : ""}</td>
                  <td>{c.reason ?? (c.status === "pending" && waiting(c, chain))}</td>
                </tr>
                {open === id(c) &&
                  c.chains?.map((p) => (
                    <tr key={p.chain} class="part">
                      <td />
                      <td colSpan={2}>{chain(p.chain)}</td>
                      <td class="number">
                        {p.acknowledged} of {p.tasks}
                      </td>
                      <td class="number">{p.acknowledged > 0 && span(p.duration)}</td>
                      <td class="number">{p.acknowledged > 0 && span(p.start_delay)}</td>
                      <td />
                      <td>{p.acknowledged > 0 && `snapshot ${span(p.snapshot)}, of which synchronous ${span(p.sync)}`}</td>
                    </tr>
                  ))}
              </Fragment>
            ))}
          </tbody>
        </table>
      </div>
      {shown.length < items.length && (
        <button class="plain" onClick={() => showAll(true)}>
          Show all {items.length}
        </button>
      )}
    </section>
  );
}

/** waiting says what a pending checkpoint waits for. */
function waiting(c: Item, chain: (id: string) => string): string {
  if (c.acknowledged === c.tasks) return "Committing";
  const missing = (c.chains ?? []).filter((p) => p.acknowledged < p.tasks);
  const names = missing.slice(0, 3).map((p) => chain(p.chain));
  return missing.length ? `Waiting for ${names.join(", ")}${missing.length > 3 ? ` and ${missing.length - 3} more chains` : ""}` : "";
}
