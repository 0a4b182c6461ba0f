import { useEffect, useRef, useState } from "preact/hooks";
import { follow, job as path, type Job, type LogLine, Refused } from "./api";
import { date } from "./format";
import { Notice } from "./parts";
import { choose, usePlace } from "./place";

const most = 2000;

export function Logs({ job }: { job: Job }) {
  const { query } = usePlace();
  const [alloc, stream, text] = ["alloc", "stream", "text"].map((n) => query.get(n) ?? "") as [string, string, string];
  const [lines, set] = useState<LogLine[]>([]);
  const [error, fail] = useState<Refused>();
  const end = useRef<HTMLDivElement>(null);
  const name = job.spec.name;
  useEffect(() => {
    const stop = new AbortController();
    set([]);
    fail(undefined);
    follow<LogLine>("GET", path(name, "/logs"), { query: { alloc, stream, tail: 500, follow: true }, signal: stop.signal }, (more) =>
      set((before) => [...before, ...more].slice(-most)),
    ).catch((err) => !stop.signal.aborted && fail(err instanceof Refused ? err : new Refused("unreachable", "The log stream was interrupted.", "Reload the page.")));
    return () => stop.abort();
  }, [name, alloc, stream]);
  useEffect(() => {
    const box = end.current!;
    if (box.scrollHeight - box.scrollTop - box.clientHeight < 200) box.scrollTop = box.scrollHeight;
  }, [lines]);
  const shown = text ? lines.filter((l) => l.text.toLowerCase().includes(text.toLowerCase())) : lines;
  return (
    <>
      <div class="bar-of-title">
        <select aria-label="Executor" value={alloc} onChange={(e) => choose("alloc", e.currentTarget.value)}>
          <option value="">all executors</option>
          {(job.allocs ?? []).map((a) => (
            <option key={a.alloc.id} value={a.alloc.id}>
              {a.alloc.id} on {a.node_name}
            </option>
          ))}
        </select>
        <select aria-label="Stream" value={stream} onChange={(e) => choose("stream", e.currentTarget.value)}>
          <option value="">both streams</option>
          <option>stdout</option>
          <option>stderr</option>
        </select>
        <input type="search" placeholder="Filter lines" aria-label="Filter lines" value={text} onInput={(e) => choose("text", e.currentTarget.value)} />
      </div>
      {error && <Notice error={error} />}
      <div class="log" ref={end} role="log" tabIndex={0} aria-label="Log">
        {shown.map((l, i) => (
          <div key={i} class={l.stream} title={`${l.alloc} ${l.time ? date(l.time) : ""}`}>
            {l.text}
          </div>
        ))}
        {!shown.length && !error && <p class="empty">No log lines.</p>}
      </div>
    </>
  );
}
