import { get, type Database, type DatabaseObject, type Schemas } from "./api";
import { hasRows, objectProblem, objectTone, progress, qualified, severity, toDatabase, toObject } from "./cluster";
import { Empty } from "./connect";
import { ago, bytes, count, counted, exact, rate, span } from "./format";
import { useLive, useNow } from "./hooks";
import { collator, Filter, List } from "./list";
import { Tally } from "./overview";
import { Facts, Meter, Notice, Pending, Status } from "./parts";
import { go, to, usePlace } from "./place";
import { ObjectPage } from "./view";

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

/** Views shows the objects of a database, failures first, or the page of one of them. */
export function Views() {
  const { query } = usePlace();
  const { value, error } = useLive(read, 2000, []);
  if (!value) return <Pending error={error} />;
  const database = value.catalog.databases.find((d) => d.name === (query.get("database") ?? "weir"));
  const object = database?.objects.find((o) => o.id === query.get("object"));
  if (!database || (query.has("object") && !object)) {
    return (
      <Empty title={`This ${database ? "object" : "database"} does not exist.`}>
        It may have been dropped. <a href={to("views")}>Show all views</a>
      </Empty>
    );
  }
  return (
    <>
      {error && <Notice error={error} />}
      {database.error && (
        <p class="notice" role="alert">
          <strong>The database cannot commit.</strong> {database.error}
        </p>
      )}
      {object ? <ObjectPage database={database.name} of={object} /> : <Objects database={database} reading={value} />}
    </>
  );
}

function State({ of: o }: { of: DatabaseObject }) {
  const done = progress(o);
  return (
    <>
      {o.state && <Status of={o.state} />} {done !== undefined && <Meter of={done} title="Backfill" />}
    </>
  );
}

function Objects({ database, reading }: { database: Database; reading: Reading }) {
  const now = useNow();
  const { query } = usePlace();
  const { name, objects } = database;
  const load = (o: DatabaseObject) => (o.rows_in > 0 || o.busy_seconds > 0 ? reading.loads.get(`${name}/${o.id}`) : undefined);
  const unready = (o: DatabaseObject) => Number(!!o.state && o.state !== "ready");
  const shown = objects
    .filter((o) => o.kind === (query.get("kind") ?? o.kind) && o.state === (query.get("state") ?? o.state))
    .sort((a, b) => severity(objectTone(a)) - severity(objectTone(b)) || unready(b) - unready(a) || collator.compare(qualified(a), qualified(b)));
  const rows = (o: DatabaseObject) => (o.kind === "sink" ? counted(o.rows_in, "change") : hasRows(o) && count(o.rows));
  return (
    <>
      <div class="bar-of-title">
        <h1>Views</h1>
        {reading.catalog.databases.length > 1 && (
          <select aria-label="Database" value={name} onChange={(e) => go(toDatabase(e.currentTarget.value))}>
            {reading.catalog.databases.map((d) => (
              <option key={d.name} value={d.name}>{d.name}</option>
            ))}
          </select>
        )}
        <Tally of={objects.map((o) => ({ tone: objectTone(o) }))} />
      </div>
      <section class="card">
        <Facts
          of={[
            ["Database", name],
            ["Objects", exact.format(objects.length)],
            ["Size", bytes(objects.reduce((n, o) => n + o.bytes, 0))],
            ["Checkpoint", exact.format(database.checkpoint)],
            ["Committed", database.committed > 0 ? ago(database.committed, now) : undefined],
            ["Agent", reading.catalog.agent],
          ]}
        />
      </section>
      {!objects.length ? (
        <Empty title="There are no tables or views yet." clients={["postgres"]} database={name}>
          Create them on the SQL page, or with any PostgreSQL client.
        </Empty>
      ) : (
        <List
          label="Objects"
          items={shown}
          id={(o) => o.id}
          tone={objectTone}
          note={objectProblem}
          columns={[
            { title: "Name", value: qualified, cell: (o) => <a href={toObject(name, o.id)}>{qualified(o)}</a> },
            { title: "Kind", value: (o) => o.kind, rest: true },
            { title: "State", value: (o) => o.state, cell: (o) => <State of={o} /> },
            { title: "Lag", value: (o) => o.lag_seconds, cell: (o) => o.lag_seconds !== undefined && span(o.lag_seconds * 1e6), number: true, rest: true },
            { title: "Changed", value: (o) => o.changed || undefined, cell: (o) => o.changed > 0 && ago(o.changed, now), number: true, rest: true },
            { title: "Rows", value: (o) => (hasRows(o) ? o.rows : undefined), cell: rows, number: true },
            { title: "Size", value: (o) => o.bytes, cell: (o) => hasRows(o) && bytes(o.bytes), number: true, rest: true },
            { title: "Keyed state", value: (o) => o.state_bytes, cell: (o) => o.state_bytes > 0 && bytes(o.state_bytes), number: true, rest: true },
            { title: "Input", value: (o) => load(o)?.rowsIn, cell: (o) => load(o) && rate(load(o)!.rowsIn), number: true, rest: true },
            { title: "Busy", value: (o) => load(o)?.busy, cell: (o) => load(o) && <Meter of={load(o)!.busy} title="Busy" />, number: true, rest: true },
          ]}
        >
          <Filter name="kind" label="Filter by kind" all="any kind" options={objects.map((o) => o.kind).sort()} />
          <Filter name="state" label="Filter by state" all="any state" options={objects.map((o) => o.state ?? "").sort()} />
        </List>
      )}
    </>
  );
}
