import { useEffect, useState } from "preact/hooks";
import { exactly, job as path, Refused, type Sample } from "./api";
import { bytes, count, date } from "./format";
import { Notice } from "./parts";

/** Records shows a sample of the records on an edge of the job graph. */
export function Records({ job, edge }: { job: string; edge: string }) {
  const [sample, set] = useState<Sample>();
  const [error, fail] = useState<Refused>();
  const [busy, work] = useState(0);
  const look = async (seconds: number) => {
    work(seconds);
    fail(undefined);
    try {
      set(await exactly<Sample>(path(job, "/sample"), { edge, seconds }));
    } catch (err) {
      fail(err as Refused);
    }
    work(0);
  };
  useEffect(() => void look(2), [edge]);
  const [filter, setFilter] = useState("");
  const records = sample?.records ?? [];
  const matching = records.filter((r) => matches(r, filter));
  return (
    <div class="records" aria-busy={busy > 0}>
      {error && <Notice error={error} />}
      {sample && !records.length && !busy && <p class="empty">No record was sent on this edge during the sampling period.</p>}
      {records.length > 0 && (
        <input type="search" placeholder="Filter: text or field=text" aria-label="Filter records" value={filter} onInput={(e) => setFilter(e.currentTarget.value)} />
      )}
      {matching.length > 0 && <Table of={matching} />}
      {records.length > 0 && !matching.length && <p class="empty">No sampled record matches the filter.</p>}
      <p class="buttons">
        <button onClick={() => look(2)} disabled={busy > 0}>
          {busy ? "Sampling …" : "Sample again"}
        </button>
        {sample && !records.length && !busy && <button onClick={() => look(30)}>Sample for 30 s</button>}
        {sample?.type && (
          <span class="reason">
            {filter && `${matching.length} matching; `}{records.length} sampled of {count(sample.passed)} records, of type <code>{sample.type}</code>
          </span>
        )}
      </p>
    </div>
  );
}

type Row = Sample["records"][number];

const isObject = (v: unknown): v is Record<string, unknown> => typeof v === "object" && v !== null && !Array.isArray(v);

/** shown returns a string unchanged, and any other value as JSON. */
const shown = (v: unknown) => (v === undefined ? "" : typeof v === "string" ? v : JSON.stringify(v));

/** matches reports whether a record contains the filter, ignoring case. "name=text" searches only that field, if the record has it. */
function matches(r: Row, filter: string): boolean {
  const contains = (v: unknown, text: string) => shown(v).toLowerCase().includes(text.trim().toLowerCase());
  if (!isObject(r.value)) return contains(r.value === undefined ? r.start : r.value, filter);
  const [name = "", ...rest] = filter.split("=");
  const field = rest.length ? Object.entries(r.value).find(([n]) => n.toLowerCase() === name.trim().toLowerCase()) : undefined;
  return field ? contains(field[1], rest.join("=")) : !filter || Object.values(r.value).some((v) => contains(v, filter));
}

/** Table shows one column per field if the records are objects, and a single column otherwise. */
function Table({ of }: { of: Row[] }) {
  const plain = of.some((r) => !isObject(r.value));
  const names = plain ? [] : [...new Set(of.flatMap((r) => Object.keys(r.value as object)))];
  const wide = names.length > 12;
  const fields = wide ? [] : names;
  return (
    <div class="wide" tabIndex={0} role="region" aria-label="Records">
      <table>
        <thead>
          <tr>
            {of.some((r) => r.time !== undefined) && <th>Event time</th>}
            {fields.map((n) => (
              <th key={n}>{n}</th>
            ))}
            {!fields.length && <th>Record</th>}
          </tr>
        </thead>
        <tbody>
          {of.map((r, i) => (
            <tr key={i} title={`subtask ${r.task}`}>
              {r.time !== undefined && <td class="when">{date(r.time)}</td>}
              {fields.map((n) => (
                <td key={n}>
                  <code>{shown((r.value as Record<string, unknown>)[n])}</code>
                </td>
              ))}
              {!fields.length && <td>{r.value === undefined ? <code>{`${r.start ?? ""}… (${bytes(r.bytes)})`}</code> : <code>{shown(r.value)}</code>}</td>}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
