import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { all, ask, get, stream, type Refused, type Schemas, type Stream } from "./api";
import { bytes, exact } from "./format";
import { GroupTable } from "./groups";
import { useLive } from "./hooks";
import { useMay } from "./me";
import { Dialog, Facts, Notice } from "./parts";
import { go, to } from "./place";
import { RecordBrowser } from "./stream_records";

const settings = (s: Stream) => Object.entries(s.config).map(([name, value]) => `${name}=${value}`);

/** The list shows at most this many streams. */
const listed = 5000;

/** Streams lists the stored streams and the consumer groups. */
export function Streams() {
  const list = useLive<Stream[]>((_, signal) => all("/v1/streams", signal, listed), 3000, []);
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
      {list.value?.length === 0 && <p class="empty">There are no streams yet.</p>}
      {!!list.value?.length && (
        <div class="wide tall" tabIndex={0} role="region" aria-label="Streams">
          <table>
            <thead>
              <tr>
                <th>Stream</th>
                <th class="number">Partitions</th>
                <th class="number">Records</th>
                <th class="number">Size</th>
                <th class="rest">Settings</th>
              </tr>
            </thead>
            <tbody>
              {list.value.map((s) => (
                <tr key={s.id}>
                  <td>
                    <a href={to("streams", s.name)}>{s.name}</a>
                  </td>
                  <td class="number">{exact.format(s.partitions)}</td>
                  <td class="number">{exact.format(s.records)}</td>
                  <td class="number">{bytes(s.bytes)}</td>
                  <td class="rest">{settings(s).join(", ")}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {list.value?.length === listed && <p class="empty">These are the first {exact.format(listed)} streams; weir stream list shows all.</p>}
      {list.value && <GroupTable />}
    </>
  );
}

/** StreamPage shows a stream with its records and consumer groups. */
export function StreamPage({ name }: { name: string }) {
  const live = useLive<Stream>((_, signal) => get(stream(name), {}, signal), 2000, [name]);
  const mayRead = useMay("data");
  const s = live.value;
  if (!s) return live.error ? <Notice error={live.error} /> : <p class="empty">Loading …</p>;
  return (
    <>
      <div class="bar-of-title">
        <h1>Stream {name}</h1>
        <Actions of={s} changed={live.again} />
      </div>
      {live.error && <Notice error={live.error} />}
      <Facts of={[["Partitions", exact.format(s.partitions)], ["Records", exact.format(s.records)], ["Size", bytes(s.bytes)], ...Object.entries(s.config)]} />
      <h2>Records</h2>
      {mayRead ? <RecordBrowser of={s} key={s.id} /> : <p class="empty">Records require the role data.</p>}
      <GroupTable stream={name} />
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
  const [[dialog, s], set] = useState<["" | "produce" | "alter" | "delete", Stream]>(["", of]);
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
      {dialog === "delete" && (
        <Form title={`Delete ${s.name}`} action="Delete" close={close} send={() => ask("DELETE", stream(s.name), { query: { id: s.id } }).then(() => go(to("streams")))}>
          <p>The stream, all its records ({exact.format(of.records)}) and the committed offsets of its consumers are deleted permanently.</p>
        </Form>
      )}
    </div>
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
