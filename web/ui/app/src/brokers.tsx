import { get, type Schemas } from "./api";
import { bytes, counted, date, exact, rate } from "./format";
import { useLive } from "./hooks";
import { List, type Column } from "./list";
import { Facts, Meter, Notice, Pending, Status } from "./parts";
import { to } from "./place";

type Broker = Schemas["StreamBroker"];
type Loaded = { load?: Schemas["StreamLoad"] };

export const useStreamStatus = () => useLive<Schemas["StreamStatus"]>((_, signal) => get("/v1/stream-status", {}, signal), 3000, []);

/** offlineNote explains totals that lack some partitions. */
export const offlineNote = ({ offline_partitions: n }: { offline_partitions?: number }): string | undefined =>
  n ? `These figures omit ${counted(n, "offline partition")}.` : undefined;

export const loadColumns: Column<Loaded>[] = [
  { title: "Bytes in", value: (x) => x.load?.bytes_in ?? 0, cell: (x) => `${bytes(x.load?.bytes_in ?? 0)}/s`, number: true },
  { title: "Bytes out", value: (x) => x.load?.bytes_out ?? 0, cell: (x) => `${bytes(x.load?.bytes_out ?? 0)}/s`, number: true, rest: true },
  { title: "Requests", value: (x) => x.load?.requests ?? 0, cell: (x) => rate(x.load?.requests ?? 0), number: true, rest: true },
];

const stateOf = (b: Broker): string => (b.problem ? "unavailable" : b.draining ? "draining" : "ready");
const traffic = (b: Broker): number => b.load.bytes_in + b.load.bytes_out;

/** Brokers shows how the partitions and their load are distributed. */
export function Brokers() {
  const live = useStreamStatus();
  const s = live.value;
  if (!s) return <Pending error={live.error} />;
  if (!s.spread) {
    return (
      <p class="empty">
        {s.leader} leads all partitions. With several brokers, and replicated storage or a bucket, <code>weir stream spread</code> distributes them.
      </p>
    );
  }
  const brokers = s.brokers ?? [];
  const total = brokers.reduce((sum, b) => sum + traffic(b), 0);
  return (
    <>
      {live.error && <Notice error={live.error} />}
      <Facts of={[["Coordinator", s.leader], ["Offline partitions", exact.format(s.offline_partitions ?? 0)], ["Relayed for jobs", bytes(s.relayed_bytes ?? 0)]]} />
      <List<Broker>
        label="Brokers"
        scope="brokers-"
        items={brokers}
        id={(b) => b.name}
        tone={(b) => (b.problem ? "bad" : "")}
        note={(b) => b.problem}
        columns={[
          { title: "Broker", value: (b) => b.name },
          { title: "State", value: stateOf, cell: (b) => <Status of={stateOf(b)} /> },
          { title: "Broker id", value: (b) => String(b.id), rest: true },
          { title: "Zone", value: (b) => b.zone, rest: true },
          { title: "Partitions", value: (b) => b.partitions, number: true },
          ...loadColumns,
          { title: "Share of bytes", cell: (b) => <Meter of={traffic(b) / (total || 1)} title="Share of bytes" />, rest: true },
        ]}
      />
      <Moves of={s.moves} />
    </>
  );
}

/** Moves lists the moves in progress, and then the recent ones. */
export function Moves({ of }: { of?: Schemas["StreamMove"][] }) {
  if (!of?.length) return null;
  return (
    <>
      <h2>Moves</h2>
      <List
        label="Moves"
        scope="moves-"
        items={of}
        pageSize={10}
        id={(m) => `${m.stream} ${m.partition} ${m.started_ms}`}
        columns={[
          { title: "Stream", value: (m) => m.stream, cell: (m) => <a href={`${to("streams", m.stream)}?tab=partitions`}>{m.stream}</a> },
          { title: "Partition", value: (m) => m.partition, number: true },
          { title: "From", value: (m) => m.from },
          { title: "To", value: (m) => m.to },
          { title: "Started", value: (m) => m.started_ms, cell: (m) => (m.started_ms ? date(m.started_ms * 1000) : ""), rest: true },
          { title: "Pause", value: (m) => m.pause_ms, cell: (m) => (m.finished ? `${exact.format(m.pause_ms ?? 0)} ms` : "in progress"), number: true },
        ]}
      />
    </>
  );
}
