import { useEffect, useState } from "preact/hooks";
import { follow, job as path, type Event, Refused } from "./api";
import { Around } from "./around";
import { ago, date } from "./format";
import { useNow } from "./hooks";
import { Notice, Status } from "./parts";
import { to } from "./place";

const most = 2000;

/** useEvents follows a job's events, latest first, and resumes from the last one if the connection breaks. */
function useEvents(name: string): { events?: Event[]; error?: Refused } {
  const [events, set] = useState<Event[]>();
  const [error, fail] = useState<Refused>();
  useEffect(() => {
    const stop = new AbortController();
    let last = 0;
    let timer: number | undefined;
    const read = () =>
      follow<Event>("GET", path(name, "/events/stream"), { query: { cursor: last || undefined }, signal: stop.signal }, (more) => {
        last = more.at(-1)!.seq;
        fail(undefined);
        set((before) => [...more.reverse(), ...(before ?? [])].slice(0, most));
      })
        .catch((err) => !stop.signal.aborted && fail(err instanceof Refused ? err : undefined))
        .finally(() => !stop.signal.aborted && (timer = window.setTimeout(read, 3000)));
    set(undefined);
    read();
    return () => (stop.abort(), clearTimeout(timer));
  }, [name]);
  return { events, error };
}

const failed = (e: Event) => !!e.alloc && /failed|killed|lost/.test(e.message);

export function Events({ name }: { name: string }) {
  const now = useNow();
  const { events, error } = useEvents(name);
  const [open, show] = useState(0);
  if (!events) return error ? <Notice error={error} /> : <p class="empty">Loading …</p>;
  return (
    <>
      {error && <Notice error={error} />}
      <ol class="events">
        {events.map((e) => (
          <li key={e.seq} class={failed(e) ? "bad" : ""}>
            <time title={date(e.time)}>{ago(e.time, now)}</time>
            <Status of={e.kind} />
            <div>
              <pre>{e.message}</pre>
              <small>
                {[e.by && `by ${e.by}`, e.attempt && `attempt ${e.attempt}`, e.task && `task ${e.task}`].filter(Boolean).join(" · ")}{" "}
                {e.alloc &&
                  (failed(e) ? (
                    <button class="plain" aria-expanded={open === e.seq} onClick={() => show(open === e.seq ? 0 : e.seq)}>
                      Log at that time
                    </button>
                  ) : (
                    <a href={`${to("jobs", name)}?tab=logs&alloc=${encodeURIComponent(e.alloc)}`}>Log of {e.alloc}</a>
                  ))}
              </small>
              {open === e.seq && <Around job={name} alloc={e.alloc} time={e.time} />}
            </div>
          </li>
        ))}
      </ol>
    </>
  );
}
