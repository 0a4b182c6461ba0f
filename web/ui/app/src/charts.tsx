import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import { get, job as path, type Schemas } from "./api";
import { bytes, count, rate, share, span } from "./format";
import { useLive } from "./hooks";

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
  { title: "Event-time lag", lines: [["lag", (p) => p.lag]], say: span },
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

/** seriesColour returns the CSS variable with the colour of a chart's i-th line. */
const seriesColour = (i: number) => ["--accent", "--second", "--bad"][i % 3]!;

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
  const at = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(undefined);
  const last = points.at(-1)!;
  const data = [points.map((p) => p.time / 1e6), ...w.lines.map(([, read]) => points.map((p) => read(p) ?? null))] as uPlot.AlignedData;
  useEffect(() => {
    // A canvas cannot use CSS variables, so an element resolves their current values.
    const colour = (name: string) => {
      at.current!.style.color = `var(${name})`;
      return getComputedStyle(at.current!).color;
    };
    const axis = { stroke: colour("--faint"), grid: { stroke: colour("--line"), width: 1 }, ticks: { show: false } };
    const one = new uPlot(
      {
        width: at.current!.clientWidth,
        height: 130,
        legend: { show: false },
        cursor: { y: false },
        scales: { y: { range: (_u, _min, max) => [0, max > 0 ? max * 1.1 : 1] } },
        axes: [{ ...axis, size: 26, space: 60, values: (_u, times) => times.map((t) => (t % 60 ? "" : clock.format(t * 1000))) }, { ...axis, size: 64, values: (_u, values) => values.map(w.say) }],
        series: [{}, ...w.lines.map((_, i) => ({ stroke: colour(seriesColour(i)), width: 2, points: { show: false } }))],
      },
      data,
      at.current!,
    );
    plot.current = one;
    const box = at.current!;
    const watch = new ResizeObserver(() => one.setSize({ width: box.clientWidth, height: 130 }));
    watch.observe(box);
    return () => (watch.disconnect(), one.destroy());
  }, []);
  useEffect(() => plot.current?.setData(data), [points]);
  return (
    <figure>
      <figcaption>{w.title}</figcaption>
      <div ref={at} aria-hidden="true" />
      <ul class="legend" aria-label={`${w.title}: legend and latest values`}>
        {w.lines.map(([name, read], i) => {
          const v = read(last);
          return (
            <li key={name} style={{ "--series": `var(${seriesColour(i)})` }}>
              {name} <strong>{v === undefined ? "no data" : w.say(v)}</strong>
            </li>
          );
        })}
      </ul>
    </figure>
  );
}
