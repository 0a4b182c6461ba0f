import type { Operator, Schemas } from "./api";
import { bytes, count, exact, share, span } from "./format";
import { Facts } from "./parts";

type Progress = Schemas["CDCStats"];

const tables = (n: number) => `${exact.format(n)} ${n === 1 ? "table" : "tables"}`;

/** CDCSources shows a card for each source of change data capture. */
export const CDCSources = ({ of }: { of: Operator[] }) => <>{of.map((o) => o.cdc && <Card key={o.id} name={o.name} of={o.cdc} />)}</>;

function Card({ name, of: c }: { name: string; of: Progress }) {
  const title = `Change data capture: ${name}`;
  return (
    <section class="card cdc" aria-label={title}>
      <h2>{title}</h2>
      {c.blocked_tables > 0 && (
        <p class="notice" role="alert">
          <strong>
            {tables(c.blocked_tables)} {c.blocked_tables === 1 ? "is" : "are"} blocked.
          </strong>{" "}
          A blocked table is not captured until it is altered. The job's log names each one and gives the reason.
        </p>
      )}
      <Facts
        of={[
          ["Replication lag", span(c.lag)],
          ["Retained WAL", c.retained_wal_bytes === undefined ? "" : bytes(c.retained_wal_bytes)],
          ["Tables", exact.format(c.tables)],
          [`Snapshot of ${tables(c.snapshot_tables)}`, c.snapshot_tables > 0 ? <Snapshot of={c} /> : ""],
        ]}
      />
    </section>
  );
}

/** Snapshot shows the rows read against the database's estimate, which may be missing or too low. */
function Snapshot({ of: { snapshot_read_rows: read, snapshot_estimated_rows: estimate } }: { of: Progress }) {
  // An unfinished snapshot is never shown as complete.
  const done = estimate > 0 ? Math.min(read / estimate, 0.99) : undefined;
  return (
    <>
      <progress key={done === undefined} aria-label="Snapshot progress" value={done} />
      {done === undefined ? `${count(read)} rows read` : `${share(done)}, ${count(read)} of about ${count(estimate)} rows`}
    </>
  );
}
