import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { ask, describeStream, mostItems, stream, type Refused, type Schemas, type Stream } from "./api";
import { Brokers, loadColumns, Moves, offlineNote, useStreamStatus } from "./brokers";
import { toSubject, useAll } from "./cluster";
import { Empty } from "./connect";
import { bytes, exact } from "./format";
import { GroupTable } from "./groups";
import { useLive } from "./hooks";
import { LineageOf, Readers, streamNode } from "./lineage";
import { collator, List, type Column } from "./list";
import { useMay } from "./me";
import { Dialog, Facts, Meter, Notice, Pending, Tabs, Title } from "./parts";
import { go, to } from "./place";
import { useSubjects } from "./schemas";
import { RecordBrowser } from "./stream_records";

const settings = (s: Stream) => Object.entries(s.config).map(([name, value]) => `${name}=${value}`);

/** Streams lists the stored streams and the consumer groups. */
export function Streams() {
  const list = useAll<Stream>("/v1/streams");
  const may = useMay("submit");
  const [creating, create] = useState(false);
  return (
    <>
      <div class="bar-of-title">
        <h1>Streams</h1>
        {may && list.value && (
          <div class="actions">
            <button onClick={() => create(true)}>Create a stream</button>
          </div>
        )}
      </div>
      {creating && (
        <Form
          title="Create a stream"
          action="Create"
          close={() => create(false)}
          send={async (field) => {
            const created = await ask<Stream>("POST", stream(field("name")), { body: specOf(field) });
            go(to("streams", created.name));
          }}
        >
          <label>
            Name
            <input name="name" required pattern="(?!\.\.?$)[\w.\-]{1,249}" title="ASCII letters, digits, dots, underscores and dashes" />
          </label>
          <SpecFields />
        </Form>
      )}
      {list.error?.code === "not_found" ? (
        <p class="empty">This server does not store streams. An agent stores them if listen.kafka is set.</p>
      ) : (
        list.error && <Notice error={list.error} />
      )}
      {list.value && (
        <Tabs
          label="Stream storage"
          of={[["streams", "Streams", <StreamList of={list.value} />], ["groups", "Consumer groups", <GroupTable />], ["brokers", "Brokers", <Brokers />]]}
        />
      )}
    </>
  );
}

function StreamList({ of }: { of: Stream[] }) {
  if (!of.length) {
    return (
      <Empty title="There are no streams yet." clients={["kafka", "registry"]}>
        A stream is a Kafka topic. Create one here, with <code>weir stream create</code>, or with any Kafka client.
      </Empty>
    );
  }
  return (
    <>
      <List
        label="Streams"
        items={of.toSorted((a, b) => collator.compare(a.name, b.name))}
        id={(s) => s.id}
        tone={(s) => (s.offline_partitions ? "bad" : "")}
        note={offlineNote}
        columns={[
          { title: "Stream", value: (s) => s.name, cell: (s) => <a href={to("streams", s.name)}>{s.name}</a> },
          { title: "Settings", value: (s) => settings(s).join(", "), rest: true },
          { title: "Partitions", value: (s) => s.partitions, number: true, rest: true },
          { title: "Records", value: (s) => s.records, number: true },
          { title: "Size", value: (s) => s.bytes, cell: (s) => bytes(s.bytes), number: true },
        ]}
      />
      {of.length === mostItems && <p class="empty">These are the first {exact.format(mostItems)} streams; weir stream list shows all.</p>}
    </>
  );
}

/** StreamPage shows a stream with its records, partitions and readers. */
export function StreamPage({ name }: { name: string }) {
  const live = useLive<Stream>((_, signal) => describeStream(name, signal), 2000, [name]);
  const subjects = useSubjects(`${name}-`).value;
  const mayRead = useMay("data");
  const s = live.value;
  if (!s) return <Pending error={live.error} />;
  const schema = (subject: string) => (subjects?.includes(subject) ? <a href={toSubject(subject)}>{subject}</a> : "");
  return (
    <>
      <Title list="streams" href={to("streams")} name={name}>
        <Actions of={s} changed={live.again} />
      </Title>
      {live.error && <Notice error={live.error} />}
      {!!s.offline_partitions && <p class="notice"><strong>A broker is unavailable.</strong> {offlineNote(s)}</p>}
      {s.export?.error && <p class="notice"><strong>The export to Iceberg has failed.</strong> {s.export.error}</p>}
      <section class="card" aria-label="Details">
        <Facts
          of={[
            ["Partitions", exact.format(s.partitions)],
            ["Records", exact.format(s.records)],
            ["Size", bytes(s.bytes)],
            ["Key schema", schema(`${name}-key`)],
            ["Value schema", schema(`${name}-value`)],
            ["Records to export", s.export && exact.format(s.export.lag)],
            ...Object.entries(s.config),
          ]}
        />
      </section>
      <Tabs
        label="Stream details"
        of={[
          ["records", "Records", mayRead ? <RecordBrowser of={s} key={s.id} /> : <p class="empty">Records require the role data.</p>],
          ["partitions", "Partitions", <Partitions of={s} />],
          ["readers", "Readers", <Readers stream={name} />],
          ["lineage", "Lineage", <LineageOf id={streamNode(name)} />],
        ]}
      />
    </>
  );
}

type Range = Schemas["StreamRange"];

const isSpread = (s: Stream): boolean => !!s.ranges?.some((r) => r.leader);

const leaderColumns: Column<Range>[] = [
  { title: "Leader", value: (r) => r.leader },
  { title: "Leader epoch", value: (r) => r.leader_epoch ?? 0, number: true, rest: true },
  ...loadColumns,
];

/** online leaves a cell empty for an offline partition. */
const online = <T,>(value: (r: Range) => T) => (r: Range) => (r.error ? undefined : value(r));

function Partitions({ of: s }: { of: Stream }) {
  const note = (r: Range) => {
    if (r.error) return `This partition is offline: ${r.error}`;
    if (r.moving_to) return `This partition is moving to ${r.moving_to}.`;
    if (r.unstable) return `An open transaction holds back the last ${exact.format(r.unstable)} offsets.`;
    return s.records > 0 && r.end === 0 ? "This partition has never had a record, which can hold back the watermark of a reader." : undefined;
  };
  return (
    <>
      <List<Range>
        label="Partitions"
        scope="partitions-"
        items={s.ranges ?? []}
        id={(r) => String(r.partition)}
        tone={(r) => (r.error ? "bad" : note(r) ? "odd" : "")}
        note={note}
        columns={[
          { title: "Partition", value: (r) => String(r.partition), cell: (r) => <a href={`${to("streams", s.name)}?partition=${r.partition}`}>{r.partition}</a> },
          ...(isSpread(s) ? leaderColumns : []),
          { title: "Start offset", value: online((r) => r.start), number: true, rest: true },
          { title: "End offset", value: online((r) => r.end), number: true, rest: true },
          { title: "Records", value: online((r) => r.end - r.start), number: true },
          { title: "Size", value: online((r) => r.bytes), cell: online((r) => bytes(r.bytes)), number: true },
          { title: "Share of records", cell: online((r) => <Meter of={(r.end - r.start) / (s.records || 1)} title="Share of records" />), rest: true },
        ]}
      />
      <Moves of={s.moves} />
    </>
  );
}

type Field = (name: string) => string;

function specOf(field: Field, before?: Stream): Schemas["StreamSpec"] {
  const lines = field("settings").split("\n").filter((line) => line.trim());
  const config = Object.fromEntries(lines.map((line) => line.split("=")).map(([name = "", ...value]) => [name.trim(), value.join("=").trim()]));
  return { partitions: Number(field("partitions")), config, unset: Object.keys(before?.config ?? {}).filter((name) => !(name in config)) };
}

function SpecFields({ of }: { of?: Stream }) {
  return (
    <>
      <label>
        Partitions
        <input name="partitions" type="number" min={of?.partitions ?? 1} defaultValue={of?.partitions} placeholder="the agent's default" />
      </label>
      <label>
        Settings, one per line
        <textarea name="settings" rows={4} placeholder="retention.ms=604800000" defaultValue={of ? settings(of).join("\n") : ""} />
      </label>
    </>
  );
}

/** Actions shows the buttons that change a stream. A dialog is about the stream as it was when the dialog opened. */
function Actions({ of, changed }: { of: Stream; changed: () => void }) {
  const mayProduce = useMay("submit");
  const mayManage = useMay("admin");
  const [[dialog, s], set] = useState<["" | "produce" | "alter" | "reassign" | "delete", Stream]>(["", of]);
  const [said, say] = useState("");
  const close = () => (set(["", of]), changed());
  const produce = async (field: Field) => {
    const record = { key: field("key") || undefined, value: field("value") };
    const { items } = await ask<Schemas["StreamPositions"]>("POST", stream(s.name, "/produce"), { body: { id: s.id, records: [record] } });
    say(`Stored at offset ${items[0]?.offset} of partition ${items[0]?.partition}.`);
  };
  return (
    <div class="actions">
      {said && <span role="status">{said}</span>}
      {mayProduce && <button onClick={() => set(["produce", of])}>Produce a record</button>}
      {mayManage && <button onClick={() => set(["alter", of])}>Edit</button>}
      {mayManage && isSpread(of) && <button onClick={() => set(["reassign", of])}>Reassign</button>}
      {mayManage && (
        <button class="danger" onClick={() => set(["delete", of])}>
          Delete
        </button>
      )}
      {dialog === "produce" && (
        <Form title="Produce a record" action="Produce" close={close} send={produce}>
          <label>
            Key (optional)
            <input name="key" />
          </label>
          <label>
            Value
            <textarea name="value" rows={6} />
          </label>
        </Form>
      )}
      {dialog === "alter" && (
        <Form title={`Edit ${s.name}`} action="Save" close={close} send={(field) => ask("POST", stream(s.name, "/alter"), { body: specOf(field, s) })}>
          <SpecFields of={s} />
          <p class="reason">A lower retention deletes records. With more partitions, later records of a key may go to another partition.</p>
        </Form>
      )}
      {dialog === "reassign" && <Reassign of={s} close={close} />}
      {dialog === "delete" && (
        <Form title={`Delete ${s.name}`} action="Delete" close={close} send={() => ask("DELETE", stream(s.name), { query: { id: s.id } }).then(() => go(to("streams")))}>
          <p>The stream, all its records ({exact.format(of.records)}) and the committed offsets of its consumers are deleted permanently.</p>
        </Form>
      )}
    </div>
  );
}

function Reassign({ of: s, close }: { of: Stream; close: () => void }) {
  const brokers = useStreamStatus().value?.brokers ?? [];
  const send = (field: Field) => {
    const body: Schemas["StreamReassignment"] = { id: s.id, broker: field("broker"), partitions: field("partitions").match(/\d+/g)?.map(Number) };
    return ask("POST", stream(s.name, "/reassign"), { body });
  };
  return (
    <Form title={`Reassign ${s.name}`} action="Reassign" close={close} send={send}>
      <label>
        Partitions
        <input name="partitions" pattern=" *\d+([, ]+\d+)* *" placeholder="all" title="Numbers, separated by commas" />
      </label>
      <label>
        New leader
        <select name="broker" required>
          {brokers.filter((b) => !b.problem && !b.draining).map((b) => <option key={b.name}>{b.name}</option>)}
        </select>
      </label>
      <p class="reason">A move copies no records. Clients pause briefly, and then continue with the new leader.</p>
    </Form>
  );
}

/** Form is a dialog that closes once its request has succeeded. */
function Form(p: { title: string; action: string; close: () => void; send: (field: Field) => Promise<unknown>; children: ComponentChildren }) {
  const [error, fail] = useState<Refused>();
  const [busy, work] = useState(false);
  const submit = (form: HTMLFormElement) => {
    const data = new FormData(form);
    work(true);
    p.send((name) => data.get(name) as string).then(p.close, (err: Refused) => (fail(err), work(false)));
  };
  return (
    <Dialog title={p.title} close={p.close}>
      <form onSubmit={(e) => (e.preventDefault(), submit(e.currentTarget))}>
        {p.children}
        {error && <Notice error={error} />}
        <div class="buttons">
          <button type="button" onClick={p.close}>
            Close
          </button>
          <button class={p.action === "Delete" ? "main danger" : "main"} disabled={busy}>
            {p.action}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
