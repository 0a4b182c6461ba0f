import { useCallback, useEffect, useRef, useState } from "preact/hooks";
import { refusal, type Refused } from "./api";

export interface Live<T> {
  value?: T;
  /** The error of the last request; value is then the last successful result. */
  error?: Refused;
  again: () => void;
}

export const pause = (ms: number, signal: AbortSignal) =>
  new Promise<void>((done) => {
    const end = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      done();
    };
    const timer = setTimeout(end, ms);
    signal.addEventListener("abort", end);
  });

/**
 * useLive keeps a value up to date: it calls read with the previous value, waits for the given number of
 * milliseconds, and repeats. A hidden browser tab sends no requests.
 */
export function useLive<T>(read: (before: T | undefined, signal: AbortSignal) => Promise<T>, every: number, on: unknown[]): Live<T> {
  const [state, set] = useState<{ value?: T; error?: Refused }>({});
  const [round, next] = useState(0);
  const last = useRef<unknown[]>([]);
  useEffect(() => {
    const end = new AbortController();
    let before: T | undefined;
    if (last.current.some((v, i) => v !== on[i])) set({});
    last.current = on;
    (async () => {
      while (!end.signal.aborted) {
        if (document.hidden) {
          await pause(500, end.signal);
          continue;
        }
        try {
          before = await read(before, end.signal);
          if (!end.signal.aborted) set({ value: before });
          await pause(every, end.signal);
        } catch (err) {
          if (end.signal.aborted) return;
          const error = refusal(err);
          set((s) => ({ ...s, error }));
          await pause(before === undefined ? 3000 : Math.max(every, 2000), end.signal);
        }
      }
    })();
    return () => end.abort();
  }, [...on, round]);
  return { ...state, again: useCallback(() => next((n) => n + 1), []) };
}

/** useNow returns the current time and updates it, for relative times such as "5 s ago". */
export function useNow(every = 1000): number {
  const [now, set] = useState(Date.now());
  useEffect(() => {
    const t = setInterval(() => set(Date.now()), every);
    return () => clearInterval(t);
  }, [every]);
  return now;
}

/** useWidth follows the inner width of an element. */
export function useWidth(of: { current: HTMLElement | null }): number {
  const [width, set] = useState(0);
  useEffect(() => {
    const at = of.current!;
    const watch = new ResizeObserver(() => set(at.clientWidth));
    watch.observe(at);
    return () => watch.disconnect();
  }, []);
  return width;
}
