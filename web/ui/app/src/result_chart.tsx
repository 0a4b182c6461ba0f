import { useMemo, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import type { Schemas } from "./api";
import { short } from "./drawing";
import { counted, exact } from "./format";
import { distinct, palette, Plot } from "./plot";
import { escaped } from "./visible";

type View = Schemas["SQLView"];

export const isNumeric = (type: string) => /^(smallint|integer|bigint|real|double precision|numeric)[^[]*$/.test(type);
const isTime = (type: string) => /^(date|timestamp)[^[]*$/.test(type);

/** secondsOf reads a date or a timestamp. One without a time zone counts as UTC, which is the zone of the axis. */
function secondsOf(text: string): number {
  const [, day, time = "00:00:00", hours = "+00", minutes = ":00"] = /^(\d{4}-\d\d-\d\d)(?:[ T]([\d:.]+)(?:([+-]\d\d)(:\d\d)?|Z)?)?$/.exec(text) ?? [];
  return day ? Date.parse(`${day}T${time}${hours}${minutes}`) / 1000 : NaN;
}

/** Axes has the indexes of the columns that a chart uses. */
interface Axes {
  x: number;
  /** -1 stands for all numeric columns. */
  y: number;
  /** The column with a series for each of its values, or -1. */
  by: number;
}

function guess(v: View): Axes {
  const first = (fits: (type: string, i: number) => boolean) => v.columns.findIndex((c, i) => fits(c.type, i));
  const x = [first(isTime), first((type) => !isNumeric(type)), 0].find((i) => i >= 0)!;
  const repeats = new Set(v.rows.map((row) => row[x])).size < v.rows.length;
  return { x, y: first((type, i) => i !== x && isNumeric(type)), by: repeats ? first((type, i) => i !== x && !isNumeric(type) && !isTime(type)) : -1 };
}

/** pivot turns rows into series. Its notes say what the chart omits or combines. */
function pivot(v: View, { x, y, by }: Axes, bars: boolean) {
  const type = v.columns[x]!.type;
  const position = bars ? undefined : isTime(type) ? secondsOf : isNumeric(type) ? Number : undefined;
  const measures = y >= 0 ? [y] : v.columns.flatMap((c, i) => (isNumeric(c.type) && (v.columns.length === 1 || (i !== x && i !== by)) ? [i] : []));
  const rows = position ? v.rows.filter((row) => Number.isFinite(position(row[x]!))) : v.rows;
  const labels = [...new Set(rows.map((row) => row[x]!))];
  if (position) labels.sort((a, b) => position(a) - position(b));
  const series = new Map<string, Map<string, number>>();
  let summed = false;
  for (const m of measures) {
    const own = v.columns[m]!.name;
    const column = v.columns.filter((c) => c.name === own).length > 1 ? `${own} (${m + 1})` : own;
    for (const row of rows.filter((r) => Number.isFinite(Number(r[m])))) {
      const name = by < 0 ? column : measures.length > 1 ? `${row[by]}: ${column}` : row[by]!;
      const values = series.get(name) ?? new Map<string, number>();
      summed ||= values.has(row[x]!);
      series.set(name, values.set(row[x]!, (values.get(row[x]!) ?? 0) + Number(row[m])));
    }
  }
  const names = [...series.keys()].sort().slice(0, palette.length);
  const data: uPlot.AlignedData = [labels.map((l, i) => position?.(l) ?? i), ...names.map((name) => labels.map((l) => series.get(name)!.get(l) ?? null))];
  const notes = [
    v.rows.length < v.count && `The chart has only ${exact.format(v.rows.length)} of ${exact.format(v.count)} rows.`,
    rows.length < v.rows.length && `It omits ${counted(v.rows.length - rows.length, "row")} without a position on the X axis.`,
    series.size > names.length && `It shows ${names.length} of ${series.size} series.`,
    summed && "Rows with the same X value are added up.",
  ].filter(Boolean);
  return { labels, names, data, notes, scale: !position ? "category" : isTime(type) ? "time" : "number" };
}

/** barsOf draws the i-th of n bars in each category. */
const barsOf = (i: number, n: number) =>
  uPlot.paths.bars!({
    disp: { x0: { unit: 1, values: (u) => Array.from(u.data[0], (x) => x - 0.4 + (0.8 * i) / n) }, size: { unit: 1, values: () => [0.8 / n] } },
  });

/** A row has the least distance of ticks in seconds, their label, and the second line for a new year, month and day. */
const timeLabels = [
  [365 * 86400, "{YYYY}", null, null, null],
  [28 * 86400, "{MMM}", "\n{YYYY}", null, null],
  [86400, "{D} {MMM}", "\n{YYYY}", null, null],
  [60, "{HH}:{mm}", "\n{D} {MMM} {YYYY}", null, "\n{D} {MMM}"],
  [1, "{HH}:{mm}:{ss}", "\n{D} {MMM} {YYYY}", null, "\n{D} {MMM}"],
  [0, "{HH}:{mm}:{ss}.{fff}", "\n{D} {MMM} {YYYY}", null, "\n{D} {MMM}"],
].map((row) => [...row, null, null, null, 1]);

const tick = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 4 });
const precise = new Intl.NumberFormat("en", { maximumSignificantDigits: 15 });

export function ResultChart({ of, bars }: { of: View; bars: boolean }) {
  const [chosen, setAxes] = useState<Axes>();
  const axes = chosen ?? guess(of);
  const chart = useMemo(() => pivot(of, axes, bars), [of, chosen, bars]);
  const labels = useRef(chart.labels);
  labels.current = chart.labels;
  const [pointed, point] = useState<number | null>();
  const at = Math.min(pointed ?? Infinity, chart.labels.length - 1);
  if (!of.columns.some((c) => isNumeric(c.type))) return <p class="empty">A chart needs a numeric column.</p>;
  const select = (title: string, axis: keyof Axes, none?: string) => (
    <label class="inline">
      {title}
      <select value={axes[axis]} onChange={(e) => setAxes({ ...axes, [axis]: Number(e.currentTarget.value) })}>
        {none && <option value={-1}>{none}</option>}
        {of.columns.map((c, i) => (axis !== "y" || isNumeric(c.type)) && <option key={i} value={i}>{c.name}</option>)}
      </select>
    </label>
  );
  const categories: uPlot.Axis = {
    grid: { show: false },
    space: 80,
    incrs: [1, 2, 5, 10, 20, 50, 100, 200, 500, 1000],
    values: (_u, ticks, _axis, space) => ticks.map((i) => short(escaped(labels.current[i] ?? ""), Math.floor(space / 8))),
  };
  return (
    <figure class="chart" aria-label={bars ? "Bar chart" : "Line chart"}>
      <div class="bar-of-title">
        {select("X axis", "x")}
        {select("Y axis", "y", "all numeric columns")}
        {select("Series", "by", "none")}
      </div>
      {!chart.names.length ? (
        <p class="empty">There are no values to draw.</p>
      ) : (
        <Plot
          key={`${bars} ${chart.scale} ${chart.names.length}`}
          data={chart.data}
          height={270}
          options={(colour, axis) => ({
            tzDate: (seconds) => uPlot.tzDate(new Date(seconds * 1000), "Etc/UTC"),
            cursor: { y: false, drag: { x: false }, ...(bars && { points: { show: false } }) },
            hooks: { setCursor: [(u) => point(u.cursor.idx)] },
            scales: {
              x: chart.scale === "category" ? { time: false, range: (u) => [-0.5, u.data[0].length - 0.5] } : { time: chart.scale === "time" },
              y: { range: (_u, min, max) => [Math.min(0, min * 1.05), Math.max(0, max * 1.05) || Number(min >= 0)] },
            },
            axes: [
              { ...axis, space: 80, ...(chart.scale === "category" && categories), ...(chart.scale === "time" && { values: timeLabels }) },
              { ...axis, size: 60, values: (_u, all) => distinct(all.map(tick.format)) },
            ],
            series: [
              {},
              ...chart.names.map((_, i, all) =>
                bars ? { fill: colour(i), width: 0, paths: barsOf(i, all.length), points: { show: false } } : { stroke: colour(i), width: 2, spanGaps: true, points: { fill: colour(i) } },
              ),
            ],
          })}
        />
      )}
      <div class="bar-of-title">
        <small>{chart.labels[at]}</small>
        <ul class="legend" aria-label="Legend">
          {chart.names.map((name, i) => {
            const value = chart.data[i + 1]![at];
            return (
              <li key={name} style={{ "--series": `var(${palette[i]})` }}>
                {name} <strong>{typeof value === "number" ? precise.format(value) : "–"}</strong>
              </li>
            );
          })}
        </ul>
      </div>
      {chart.notes.length > 0 && <p class="reason">{chart.notes.join(" ")}</p>}
    </figure>
  );
}
