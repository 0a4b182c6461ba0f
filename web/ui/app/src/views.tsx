import { get, type Database, type DatabaseObject, type Schemas } from "./api";
import { ago, backlog, bytes, count, date, exact, rate, span } from "./format";
import { useLive, useNow } from "./hooks";
import { Lineage, progress, qualified } from "./lineage";
import { Facts, Meter, Notice, Status } from "./parts";
import { choose, usePlace } from "./place";

/** Load is what an object's job has done between two readings of the catalog. */
interface Load {
  busy: number;
  rowsIn: number;
}

interface Reading {
  catalog: Schemas["Catalog"];
  /** The time of the reading in seconds. */
  at: number;
  /** By database and object ID. */
  loads: Map<string, Load>;
}

const objectsOf = (catalog: Schemas["Catalog"]) => catalog.databases.flatMap((d) => d.objects.map((o) => [`${d.name}/${o.id}`, o] as const));

async function read(before: Reading | undefined, signal: AbortSignal): Promise<Reading> {
  const catalog = await get<Schemas["Catalog"]>("/v1/database/catalog", {}, signal);
  const at = performance.now() / 1000;
  const earlier = new Map(before && objectsOf(before.catalog));
  const loads = new Map<string, Load>();
  for (const [key, o] of objectsOf(catalog)) {
    const was = earlier.get(key);
    // The counters start again with the SQL server.
    if (!before || !was || o.busy_seconds < was.busy_seconds || o.rows_in < was.rows_in) continue;
    loads.set(key, { busy: (o.busy_seconds - was.busy_seconds) / (at - before.at), rowsIn: (o.rows_in - was.rows_in) / (at - before.at) });
  }
  return { catalog, at, loads };
}

/** Views shows the objects of a database: their lineage, state, freshness, size and cost. */
export function Views() {
  const { query } = usePlace();
  const { value, error } = useLive(read, 2000, []);
  const all = value?.catalog.databases ?? [];
  const database = all.find((d) => d.name === (query.get("database") ?? "weir")) ?? all[0];
  return (
    <>
      <div class="bar-of-title">
        <h1>Views</h1>
        {all.length > 1 && (
          <select aria-label="Database" value={database?.name} onChange={(e) => choose("database", e.currentTarget.value)}>
            {all.map((d) => (
              <option key={d.name}>{d.name}</option>
            ))}
          </select>
        )}
      </div>
      {error && <Notice error={error} />}
      {value && database && <Objects database={database} reading={value} chosen={query.get("object") ?? ""} />}
    </>
  );
}

function Objects({ database, reading, chosen }: { database: Database; reading: Reading; chosen: string }) {
  const now = useNow();
  const pick = (id: string) => choose("object", id === chosen ? "" : id);
  const picked = database.objects.find((o) => o.id === chosen);
  return (
    <>
      <Facts
        of={[
          ["Database", database.name],
          ["Checkpoint", exact.format(database.checkpoint)],
          ["Committed", database.committed > 0 ? ago(database.committed, now) : undefined],
          ["Size", bytes(database.objects.reduce((n, o) => n + o.bytes, 0))],
          ["Agent", reading.catalog.agent],
        ]}
      />
      {database.error && (
        <p class="notice" role="alert">
          <strong>The database cannot commit.</strong> {database.error}
        </p>
      )}
      {!database.objects.length ? (
        <p class="empty">There are no tables or views yet. Create them on the SQL page, or with a PostgreSQL client.</p>
      ) : (
        <>
          <Lineage objects={database.objects} chosen={chosen} pick={pick} />
          {picked && <Details of={picked} />}
          <div class="wide tall" tabIndex={0} role="region" aria-label="Objects">
            <table>
              <thead>
                <tr>
                  <th>Name</th>
                  <th class="rest">Kind</th>
                  <th>State</th>
                  <th class="number">Lag</th>
                  <th class="rest">Changed</th>
                  <th class="number">Rows</th>
                  <th class="number rest">Size</th>
                  <th class="number rest">Keyed state</th>
                  <th class="number rest">Input</th>
                  <th class="rest">Busy</th>
                </tr>
              </thead>
              <tbody>
                {database.objects.map((o) => (
                  <Row key={o.id} of={o} load={reading.loads.get(`${database.name}/${o.id}`)} now={now} chosen={o.id === chosen} pick={() => pick(o.id)} />
                ))}
              </tbody>
            </table>
          </div>
        </>
      )}
    </>
  );
}

function Row({ of: o, load, now, chosen, pick }: { of: DatabaseObject; load?: Load; now: number; chosen: boolean; pick: () => void }) {
  const done = progress(o);
  const problems = [
    o.error,
    o.warning,
    o.bad_records && `Bad records: ${exact.format(o.bad_records)}`,
    o.late_records && `Late rows dropped: ${exact.format(o.late_records)}`,
  ].filter(Boolean);
  return (
    <>
      <tr aria-current={chosen} class={o.error ? "bad" : undefined}>
        <td>
          <button class="plain" onClick={pick}>
            {qualified(o)}
          </button>
        </td>
        <td class="rest">{o.kind}</td>
        <td>
          {o.state && <Status of={o.state} />} {done !== undefined && <Meter of={done} title="Backfill" />}
        </td>
        <td class="number">{o.lag_seconds !== undefined && span(o.lag_seconds * 1e6)}</td>
        <td class="rest when">{o.changed > 0 && ago(o.changed, now)}</td>
        <td class="number">{o.state && count(o.rows)}</td>
        <td class="number rest">{o.state && bytes(o.bytes)}</td>
        <td class="number rest">{o.state_bytes > 0 && bytes(o.state_bytes)}</td>
        <td class="number rest">{load && o.rows_in > 0 && rate(load.rowsIn)}</td>
        <td class="rest">{load && o.busy_seconds > 0 && <Meter of={load.busy} title="Busy" />}</td>
      </tr>
      {problems.length > 0 && (
        <tr class={o.error ? "why bad" : "why"}>
          <td colSpan={10}>{problems.join(" · ")}</td>
        </tr>
      )}
    </>
  );
}

function Details({ of: o }: { of: DatabaseObject }) {
  return (
    <section class="card details" aria-label="Details">
      <h2>{qualified(o)}</h2>
      <Facts
        of={[
          ["Kind", o.kind],
          ["State", o.state],
          ["Backfill", progress(o) !== undefined ? `${exact.format(o.backfill_rows ?? 0)} of ${exact.format(o.backfill_total ?? 0)} rows` : undefined],
          ["Changes read", o.state && exact.format(o.rows_in)],
          ["Changes emitted", o.state && exact.format(o.rows_out)],
          ["Backlog", backlog(o) || undefined],
          ["Watermark", o.watermark === undefined ? undefined : date(o.watermark)],
          ["Watermark held back by", o.watermark_held_by],
          ["Last bad record", o.last_bad_record],
          ["Last late row", o.last_late_record],
          ["Busy in total", o.state && span(o.busy_seconds * 1e6)],
        ]}
      />
      {o.error && <p class="notice">{o.error}</p>}
      {o.definition && <pre>{o.definition}</pre>}
    </section>
  );
}
