import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { follow, refusal, Refused, type Schemas } from "./api";
import { pause } from "./hooks";
import { isNumeric, ResultChart } from "./result_chart";

type View = Schemas["SQLView"];

const displays = ["Table", "Line", "Bar"] as const;
export type Display = (typeof displays)[number];

/** useWatch keeps the result of a query up to date, unless the query is empty. A hidden browser tab gives up its session. */
export function useWatch(database: string, text: string): { view?: View; error?: Refused } {
  const [state, set] = useState<{ view?: View; error?: Refused }>({});
  const [hidden, hide] = useState(document.hidden);
  useEffect(() => {
    const changed = () => hide(document.hidden);
    document.addEventListener("visibilitychange", changed);
    return () => document.removeEventListener("visibilitychange", changed);
  }, []);
  useEffect(() => set({}), [database, text]);
  useEffect(() => {
    const end = new AbortController();
    const show = (views: View[]) => {
      const view = views.at(-1)!;
      if (view.mistake) throw new Refused("invalid", view.mistake.message);
      set({ view });
    };
    (async () => {
      for (let delay = 2000; text && !hidden && !end.signal.aborted; delay = Math.min(2 * delay, 30_000)) {
        try {
          await follow("POST", "/v1/database/watch", { body: { database, text }, signal: end.signal }, show);
        } catch (err) {
          if (!end.signal.aborted) set((s) => ({ ...s, error: refusal(err) }));
        }
        await pause(delay, end.signal);
      }
    })();
    return () => end.abort();
  }, [database, text, hidden]);
  return state;
}

/** Result shows rows as a table or a chart. */
export function Result({ of, display, setDisplay, children }: { of: View; display: Display; setDisplay: (d: Display) => void; children: ComponentChildren }) {
  return (
    <div class="list">
      <div class="toolbar">
        <div class="switch" role="group" aria-label="Show as">
          {displays.map((d) => (
            <button key={d} aria-pressed={d === display} onClick={() => setDisplay(d)}>
              {d}
            </button>
          ))}
        </div>
        {children}
      </div>
      {display === "Table" ? <Rows of={of} /> : <ResultChart key={JSON.stringify(of.columns)} of={of} bars={display === "Bar"} />}
    </div>
  );
}

function Rows({ of }: { of: View }) {
  const kinds = of.columns.map((c) => (isNumeric(c.type) ? "number" : undefined));
  const nulls = new Set(of.nulls?.map((at) => at.join(" ")));
  return (
    <div class="wide tall result" tabIndex={0} role="region" aria-label="Result">
      <table>
        <thead>
          <tr>
            {of.columns.map((c, i) => (
              <th key={i} class={kinds[i]}>
                {c.name} <small>{c.type}</small>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {of.rows.map((row, i) => (
            <tr key={i}>
              {row.map((cell, j) => (
                <td key={j} class={kinds[j]}>
                  {nulls.has(`${i} ${j}`) ? <span class="null">NULL</span> : cell}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
