import { useEffect, useRef, useState } from "preact/hooks";
import { ask, get, refusal, stream, type Refused, type Schemas, type Stream } from "./api";
import { Empty } from "./connect";
import { counted, date, exact } from "./format";
import { Coloured, indented, isJSON } from "./json";
import { Copy, Notice } from "./parts";
import { usePlace } from "./place";
import { typeName } from "./schemas";

type Search = Schemas["InspectSearch"];
type Found = Schemas["InspectFound"];
type Match = Schemas["InspectMatch"];
type From = "newest" | "oldest" | "offset" | "time";

const pageSize = 50;

/** A page takes at most this many requests, each of which is limited in time and bytes. */
const requestsPerPage = 10;

/** rangesOf returns the offsets to search. An empty partition stands for all. */
async function rangesOf(s: Stream, partition: string, from: From, at: string): Promise<Search["ranges"]> {
  const starts =
    from === "time"
      ? (await get<Schemas["StreamPositions"]>(stream(s.name, "/offsets"), { time_ms: Math.max(Date.parse(at), 0) })).items
      : Array.from({ length: s.partitions }, (_, i) => ({ partition: i, offset: from === "offset" ? Number(at) : 0 }));
  return starts
    .filter((p) => partition === "" || p.partition === Number(partition))
    .map((p) => ({ partition: p.partition, start: p.offset, end: Number.MAX_SAFE_INTEGER }));
}

/** ordered sorts the records of several partitions by time. Those of a single one stay in the order of their offsets. */
function ordered(matches: Match[], backward?: boolean): Match[] {
  if (matches.every((m) => m.record.partition === matches[0]!.record.partition)) return matches;
  return matches.toSorted((a, b) => (backward ? -1 : 1) * (a.record.timestamp_ms! - b.record.timestamp_ms!));
}

/** RecordBrowser shows the decoded records of a stream, a page at a time. */
export function RecordBrowser({ of: s }: { of: Stream }) {
  const [partition, setPartition] = useState(usePlace().query.get("partition") ?? "");
  const [from, setFrom] = useState<From>("newest");
  const [at, setAt] = useState("");
  const [filter, setFilter] = useState("");
  // The trail has the requests of the pages up to this one.
  const [page, show] = useState<Found & { trail: Search[] }>();
  const [error, fail] = useState<Refused>();
  const [busy, work] = useState(false);
  const running = useRef<AbortController>(undefined);
  const read = async (requests: Search[] | Promise<Search[]>) => {
    running.current?.abort();
    running.current = new AbortController();
    const { signal } = running.current;
    work(true);
    fail(undefined);
    let found: Found | undefined;
    try {
      const trail = await requests;
      const request = trail.at(-1)!;
      found = { matches: [], searched: 0, rest: request.ranges };
      for (let i = 0; i < requestsPerPage && found.rest.length && found.matches.length < pageSize; i++) {
        const body: Search = { ...request, ranges: found.rest, limit: pageSize - found.matches.length };
        const more: Found = await ask("POST", stream(s.name, "/search"), { body, signal });
        found = { matches: [...found.matches, ...more.matches], searched: found.searched + more.searched, rest: more.rest };
        show({ ...found, trail });
      }
    } catch (err) {
      if (signal.aborted) return;
      if (!found?.matches.length) show(undefined);
      fail(refusal(err));
    }
    work(false);
  };
  const search = () => void read(rangesOf(s, partition, from, at).then((ranges) => [{ id: s.id, ranges, filter, backward: from === "newest" }]));
  useEffect(search, [s.records > 0]);
  useEffect(() => () => running.current?.abort(), []);
  if (!s.records) {
    return (
      <Empty title="The stream has no records." clients={["kafka"]}>
        Produce to the topic <code>{s.name}</code> with any Kafka client.
      </Empty>
    );
  }
  const request = page?.trail.at(-1);
  const later = page?.rest.reduce((n, r) => n + r.end - r.start, 0) ?? 0;
  return (
    <div class="list">
      <form class="toolbar search" onSubmit={(e) => (e.preventDefault(), search())}>
        <label class="grow">
          Filter
          <input type="search" placeholder="text, or field=value" maxLength={250} value={filter} onInput={(e) => setFilter(e.currentTarget.value)} />
        </label>
        <label>
          Partition
          <input type="number" min={0} max={s.partitions - 1} placeholder="all" required={from === "offset" && s.partitions > 1}
            value={partition} onInput={(e) => setPartition(e.currentTarget.value)} />
        </label>
        <label>
          Start at
          <select value={from} onChange={(e) => (setFrom(e.currentTarget.value as From), setAt(""))}>
            <option value="newest">the newest</option>
            <option value="oldest">the oldest</option>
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
        <button class="main">Show</button>
      </form>
      {error && <Notice error={error} />}
      {page && request && (
        <div class="toolbar">
          <span class="reason" role="status">
            {request.filter ? `${page.matches.length} of ${exact.format(page.searched)} searched records match` : counted(page.matches.length, "record")}
            {busy && "; searching …"}
          </span>
          <div class="pager">
            {page.trail.length > 1 && <button onClick={() => read(page.trail.slice(0, -1))}>Previous page</button>}
            {later > 0 && (
              <button onClick={() => read([...page.trail, { ...request, ranges: page.rest }])}>
                {request.filter ? "Search further" : "Next page"} ({exact.format(later)} more)
              </button>
            )}
          </div>
        </div>
      )}
      {!!page?.matches.length && (
        <div role="region" aria-label="Records">
          <table class="record-table">
            <thead>
              <tr>
                <th>Offset</th>
                <th>Partition</th>
                <th>Timestamp</th>
                <th>Key</th>
                <th>Value</th>
              </tr>
            </thead>
            <tbody>
              {ordered(page.matches, request?.backward).map((m) => (
                <Row key={`${m.record.partition} ${m.record.offset}`} of={m} />
              ))}
            </tbody>
          </table>
        </div>
      )}
    </div>
  );
}

/** A producer can set any timestamp, including one that is no date. */
const timestamp = (ms = -1) => (ms < 0 || Number.isNaN(new Date(ms).getTime()) ? String(ms) : date(ms * 1000));

/** Content is a key, value or header as it is shown. Its text is absent for null. */
interface Content {
  text?: string;
  format?: string;
  decoded?: Schemas["InspectDecoded"];
}

function contentOf(text?: string, base64?: string, decoded?: Schemas["InspectDecoded"]): Content {
  if (decoded && !decoded.error) return { text: decoded.json, format: typeName(decoded.type), decoded };
  // Binary data can be valid UTF-8, but its control characters would be invisible.
  if (text && /(?!\s)\p{Cc}/u.test(text)) base64 = btoa(Array.from(new TextEncoder().encode(text), (b) => String.fromCharCode(b)).join(""));
  return base64 === undefined ? { text } : { text: base64, format: decoded ? "undecodable, base64" : "base64", decoded };
}

function Row({ of: m }: { of: Match }) {
  const [open, setOpen] = useState(false);
  const r = m.record;
  const key = contentOf(r.key, r.key_base64, m.key);
  const value = contentOf(r.value, r.value_base64, m.value);
  return (
    <>
      <tr class="record">
        <td>
          <button class="expand" aria-expanded={open} title="Show the whole record" onClick={() => setOpen(!open)}>
            {r.offset}
          </button>
        </td>
        <td>{r.partition}</td>
        <td class="when">{timestamp(r.timestamp_ms)}</td>
        <td><Preview of={key} /></td>
        <td><Preview of={value} /></td>
      </tr>
      {open && (
        <tr class="whole-record">
          <td colSpan={5}>
            <Whole title="Key" of={key} />
            <Whole title="Value" of={value} />
            {r.headers?.map((h, i) => <Whole key={i} title={`Header ${h.key}`} of={contentOf(h.value, h.value_base64)} />)}
          </td>
        </tr>
      )}
    </>
  );
}

const previewLength = 300;

function Preview({ of: { text, format } }: { of: Content }) {
  if (text === undefined) return <span class="null">null</span>;
  const start = text.length > previewLength ? `${text.slice(0, previewLength)}…` : text;
  return (
    <div class="preview">
      <code>{/^[{[]/.test(text) ? <Coloured text={start} /> : start}</code>
      {format && <span class="tag">{format}</span>}
    </div>
  );
}

function Whole({ title, of: { text, format, decoded } }: { title: string; of: Content }) {
  return (
    <div role="group" aria-label={title}>
      <div class="bar-of-title">
        <strong>{title}</strong>
        <small>{[format, decoded && `schema ID ${decoded.schema_id}`].filter(Boolean).join(", ")}</small>
        {text && <Copy text={text} what={title} />}
      </div>
      {decoded?.error && <p class="notice">It cannot be decoded: {decoded.error}</p>}
      {text === undefined ? <span class="null">null</span> : <pre class="tall" tabIndex={0}>{isJSON(text) ? <Coloured text={indented(text)} /> : text}</pre>}
    </div>
  );
}
