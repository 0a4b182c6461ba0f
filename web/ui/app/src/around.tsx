import { useEffect, useState } from "preact/hooks";
import { follow, job as path, type LogLine, Refused } from "./api";
import { date } from "./format";
import { Notice } from "./parts";
import { to } from "./place";

const before = 12;
const after = 5;

/** Around shows an executor's log around a time, in microseconds. The lines before a failure usually explain it. */
export function Around({ job, alloc, time }: { job: string; alloc?: string; time: number }) {
  const [lines, set] = useState<LogLine[]>();
  const [error, fail] = useState<Refused>();
  useEffect(() => {
    const stop = new AbortController();
    const all: LogLine[] = [];
    follow<LogLine>("GET", path(job, "/logs"), { query: { alloc, tail: 2000 }, signal: stop.signal }, (more) => void all.push(...more))
      .then(() => {
        all.sort((a, b) => (a.time ?? 0) - (b.time ?? 0));
        const at = all.findIndex((l) => (l.time ?? 0) > time);
        const end = at < 0 ? all.length : at;
        set(all.slice(Math.max(0, end - before), end + after));
      })
      .catch((err) => !stop.signal.aborted && fail(err as Refused));
    return () => stop.abort();
  }, [job, alloc, time]);
  if (error) return <Notice error={error} />;
  return (
    <>
      <pre class="around" tabIndex={0} aria-label="Log around the failure">
        {lines?.map((l, i) => (
          <div key={i} title={l.time ? date(l.time) : ""}>
            {l.text}
          </div>
        ))}
        {lines && !lines.length && "The log is empty."}
      </pre>
      <a href={`${to("jobs", job)}?tab=logs${alloc ? `&alloc=${encodeURIComponent(alloc)}` : ""}`}>Full log</a>
    </>
  );
}
