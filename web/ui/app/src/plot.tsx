import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";

/** The CSS variables with the colours of a chart's series. */
export const palette = ["--accent", "--second", "--blue", "--violet", "--bad", "--olive", "--pink", "--faint"];

/** distinct blanks the labels of an axis that rounding has made equal to the one before. */
export const distinct = (labels: string[]) => labels.map((label, i) => (label === labels[i - 1] ? "" : label));

interface Props {
  data: uPlot.AlignedData;
  height: number;
  /** It is called once, so a chart with other options needs another key. */
  options: (colour: (series: number) => () => string, axis: uPlot.Axis) => Omit<uPlot.Options, "width" | "height">;
}

/** Plot is a chart that follows its data, its container's width and the colour scheme. */
export function Plot({ data, height, options }: Props) {
  const at = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(undefined);
  useEffect(() => {
    const box = at.current!;
    // A canvas cannot use CSS variables, so an element resolves their current values.
    const resolve = (name: string) => () => {
      box.style.color = `var(${name})`;
      return getComputedStyle(box).color;
    };
    const axis = { stroke: resolve("--faint"), grid: { stroke: resolve("--line"), width: 1 }, ticks: { show: false } };
    const one = new uPlot({ width: box.clientWidth, height, legend: { show: false }, cursor: { y: false }, ...options((i) => resolve(palette[i]!), axis) }, data, box);
    plot.current = one;
    const watch = new ResizeObserver(() => one.setSize({ width: box.clientWidth, height }));
    watch.observe(box);
    const scheme = matchMedia("(prefers-color-scheme: dark)");
    scheme.onchange = () => one.redraw();
    return () => {
      scheme.onchange = null;
      watch.disconnect();
      one.destroy();
    };
  }, []);
  useEffect(() => plot.current?.setData(data), [data]);
  return <div ref={at} class="plot" aria-hidden="true" />;
}
