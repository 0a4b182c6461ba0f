import { useMemo } from "preact/hooks";
import type uPlot from "uplot";
import { get, job as path, type Schemas } from "./api";
import { bytes, count, rate, share, span } from "./format";
import { useLive } from "./hooks";
import { distinct, palette, Plot } from "./plot";

type History = Schemas["JobHistory"];
type Read = (p: Schemas["JobPoint"]) => number | undefined;

interface What {
  title: string;
  lines: [string, Read][];
  say: (n: number) => string;
  /** If set, the chart is shown only if some point satisfies it. */
  needs?: (p: Schemas["JobPoint"]) => boolean;
}

const what: What[] = [
  {
    title: "Throughput",
    lines: [
      ["in", (p) => p.rate_in],
      ["out", (p) => p.rate_out],
    ],
    say: rate,
  },
  { title: "Event-time lag", lines: [["lag", (p) => p.lag]], say: span, needs: (p) => p.lag !== undefined },
  {
    title: "Task load",
    lines: [
      ["busy (max)", (p) => p.busiest],
      ["backpressured (max)", (p) => p.backpressured],
    ],
    say: share,
  },
  { title: "State size", lines: [["state", (p) => p.state_bytes]], say: bytes },
  { title: "Source backlog in records", lines: [["backlog", (p) => p.backlog_records]], say: count, needs: (p) => p.backlog_records !== undefined },
  { title: "Source backlog in bytes", lines: [["backlog", (p) => p.backlog_bytes]], say: bytes, needs: (p) => p.backlog_bytes !== undefined },
  { title: "Replication lag", lines: [["lag (max)", (p) => p.cdc_lag]], say: span, needs: (p) => p.cdc_lag !== undefined },
  { title: "Retained WAL", lines: [["WAL (max)", (p) => p.retained_wal_bytes]], say: bytes, needs: (p) => p.retained_wal_bytes !== undefined },
  {
    title: "Late and bad records since the last restart",
    lines: [
      ["late", (p) => p.late_records ?? 0],
      ["bad", (p) => p.bad_records ?? 0],
    ],
    say: count,
    needs: (p) => Boolean(p.late_records || p.bad_records),
  },
];

const clock = new Intl.DateTimeFormat("en-GB", { timeStyle: "short" });

/** Charts shows the metrics that the leader has recorded over the last hour. */
export function Charts({ name }: { name: string }) {
  const history = useLive<History>((_, signal) => get(path(name, "/history"), {}, signal), 10_000, [name]);
  const points = history.value?.points ?? [];
  if (points.length < 2) return null;
  const shown = what.filter((w) => !w.needs || points.some(w.needs));
  return (
    <section aria-label="The last hour" class="charts">
      {shown.map((w) => (
        <Chart key={w.title} what={w} points={points} />
      ))}
    </section>
  );
}

function Chart({ what: w, points }: { what: What; points: Schemas["JobPoint"][] }) {
  const last = points.at(-1)!;
  const data = useMemo((): uPlot.AlignedData => [points.map((p) => p.time / 1e6), ...w.lines.map(([, read]) => points.map((p) => read(p) ?? null))], [points]);
  return (
    <figure>
      <figcaption>{w.title}</figcaption>
      <Plot
        data={data}
        height={130}
        options={(colour, axis) => ({
          scales: { y: { range: (_u, _min, max) => [0, max > 0 ? max * 1.1 : 1] } },
          axes: [
            { ...axis, size: 26, space: 60, values: (_u, times) => times.map((t) => (t % 60 ? "" : clock.format(t * 1000))) },
            // A chart of zeros has no scale to label.
            { ...axis, size: 64, values: (u, values) => distinct(values.map((v) => w.say(u.scales.y!.max === 1 ? 0 : v))) },
          ],
          series: [{}, ...w.lines.map((_, i) => ({ stroke: colour(i), width: 2, points: { show: false } }))],
        })}
      />
      <ul class="legend" aria-label={`${w.title}: legend and latest values`}>
        {w.lines.map(([name, read], i) => {
          const v = read(last);
          return (
            <li key={name} style={{ "--series": `var(${palette[i]})` }}>
              {name} <strong>{v === undefined ? "no data" : w.say(v)}</strong>
            </li>
          );
        })}
      </ul>
    </figure>
  );
}
