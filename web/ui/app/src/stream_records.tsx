import { useEffect, useState } from "preact/hooks";
import { ask, get, stream, type Refused, type Schemas, type Stream } from "./api";
import { date, exact } from "./format";
import { Notice } from "./parts";

type Fetched = Schemas["StreamFetched"];
type Position = Schemas["StreamPosition"];
type From = "newest" | "oldest" | "offset" | "time";

const pageSize = 100;

/** startOf returns the positions at which a search starts. An empty partition stands for all. */
async function startOf(name: string, partition: string, from: From, at: string): Promise<Position[]> {
  const chosen = (p: { partition: number }) => partition === "" || p.partition === Number(partition);
  if (from === "time") {
    const found = await get<Schemas["StreamPositions"]>(stream(name, "/offsets"), { time_ms: Math.max(Date.parse(at), 0) });
    return found.items.filter(chosen);
  }
  const ranges = ((await get<Stream>(stream(name))).ranges ?? []).filter(chosen);
  const each = Math.max(1, Math.floor(pageSize / ranges.filter((r) => r.end > r.start).length));
  return ranges.map((r) => ({ partition: r.partition, offset: { newest: Math.max(r.start, r.end - each), oldest: r.start, offset: Number(at) }[from] }));
}

/** RecordBrowser shows the records of a stream, a page at a time. */
export function RecordBrowser({ of: s }: { of: Stream }) {
  const [partition, setPartition] = useState("");
  const [from, setFrom] = useState<From>("newest");
  const [at, setAt] = useState("");
  const [page, show] = useState<Fetched>();
  const [error, fail] = useState<Refused>();
  const [busy, work] = useState(false);
  const read = async (start: Promise<Position[]> | Position[]) => {
    work(true);
    fail(undefined);
    try {
      show(await ask<Fetched>("POST", stream(s.name, "/fetch"), { body: { id: s.id, from: await start, limit: pageSize } }));
    } catch (err) {
      show(undefined);
      fail(err as Refused);
    }
    work(false);
  };
  const search = () => void read(startOf(s.name, partition, from, at));
  useEffect(search, []);
  const later = page?.next.reduce((n, p) => n + Math.max((s.ranges?.[p.partition]?.end ?? 0) - p.offset, 0), 0);
  return (
    <>
      <form class="search" onSubmit={(e) => (e.preventDefault(), search())}>
        <label>
          Partition
          <input type="number" min={0} max={s.partitions - 1} placeholder="all" required={from === "offset" && s.partitions > 1} onInput={(e) => setPartition(e.currentTarget.value)} />
        </label>
        <label>
          Start at
          <select value={from} onChange={(e) => (setFrom(e.currentTarget.value as From), setAt(""))}>
            <option value="newest">the newest records</option>
            <option value="oldest">the oldest records</option>
            <option value="offset">an offset</option>
            <option value="time">a time</option>
          </select>
        </label>
        {(from === "offset" || from === "time") && (
          <label key={from}>
            {from === "offset" ? "Offset" : "Local time"}
            <input type={from === "offset" ? "number" : "datetime-local"} step={1} required onInput={(e) => setAt(e.currentTarget.value)} />
          </label>
        )}
        <button disabled={busy}>Show</button>
        {page && !!later && (
          <button type="button" disabled={busy} onClick={() => void read(page.next)}>
            Next page ({exact.format(later)} more)
          </button>
        )}
      </form>
      {error && <Notice error={error} />}
      {page?.records.length === 0 && <p class="empty">There were no records from this position on.</p>}
      {!!page?.records.length && <RecordTable of={page.records} />}
    </>
  );
}

/** A producer can set any timestamp, including one that is no date. */
const timestamp = (ms = -1) => (ms < 0 || Number.isNaN(new Date(ms).getTime()) ? String(ms) : date(ms * 1000));

function RecordTable({ of }: { of: Fetched["records"] }) {
  return (
    <div class="wide tall" tabIndex={0} role="region" aria-label="Records">
      <table>
        <thead>
          <tr>
            <th class="number">Partition</th>
            <th class="number">Offset</th>
            <th>Timestamp</th>
            <th>Key</th>
            <th>Value</th>
            <th>Headers</th>
          </tr>
        </thead>
        <tbody>
          {of.map((r) => (
            <tr key={`${r.partition} ${r.offset}`}>
              <td class="number">{r.partition}</td>
              <td class="number">{r.offset}</td>
              <td class="when">{timestamp(r.timestamp_ms)}</td>
              <td>
                <Data text={r.key} base64={r.key_base64} />
              </td>
              <td>
                <Data text={r.value} base64={r.value_base64} />
              </td>
              <td>
                {r.headers?.map((h, i) => (
                  <div key={i}>
                    <Data text={h.key} />: <Data text={h.value} base64={h.value_base64} />
                  </div>
                ))}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

const previewLength = 300;

function Data({ text, base64 }: { text?: string; base64?: string }) {
  const [expanded, expand] = useState(false);
  const data = text ?? base64;
  if (data === undefined) return <span class="null">null</span>;
  return (
    <>
      <code class="data">{expanded ? data : data.slice(0, previewLength)}</code>
      {!expanded && data.length > previewLength && (
        <button class="plain" onClick={() => expand(true)}>
          … show all
        </button>
      )}
      {text === undefined && <span class="tag">base64</span>}
    </>
  );
}
