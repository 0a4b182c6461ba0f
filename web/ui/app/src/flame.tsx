import { useState } from "preact/hooks";
import { get, job as path, type Flame, type Frame, Refused } from "./api";
import { share, span } from "./format";
import { Notice } from "./parts";

/** The server profiles the CPU for this long, and then samples stacks for as long again. */
const seconds = 3;

type Time = (f: Frame) => number;

const views = {
  Mixed: (f) => f.cpu + (f.waiting ?? 0),
  "On-CPU": (f) => f.cpu,
  "Off-CPU": (f) => f.waiting ?? 0,
} satisfies Record<string, Time>;
type View = keyof typeof views;

/** FlameGraph shows in which functions an operator's chain spends its time, with one row per call depth. */
export function FlameGraph({ job, operator }: { job: string; operator: string }) {
  const [flame, set] = useState<Flame>();
  const [error, fail] = useState<Refused>();
  const [busy, work] = useState(false);
  const [open, zoom] = useState<Frame>();
  const [view, setView] = useState<View>("Mixed");
  const profile = async () => {
    work(true);
    fail(undefined);
    zoom(undefined);
    try {
      set(await get(path(job, "/flame"), { operator, seconds }));
    } catch (err) {
      fail(err as Refused);
    }
    work(false);
  };
  const sum = (time: Time) => flame?.frames.reduce((n, f) => n + time(f), 0) ?? 0;
  const top: Frame | undefined = flame && { name: flame.operators.join(" > "), cpu: sum(views["On-CPU"]), waiting: sum(views["Off-CPU"]), below: flame.frames };
  const root = open ?? top;
  const time = views[view];
  return (
    <div>
      <div class="bar-of-title">
        <button onClick={profile} disabled={busy}>
          {busy ? `Profiling for ${2 * seconds} s …` : "Flame graph"}
        </button>
        {flame && (
          <div class="switch" role="group" aria-label="Type of flame graph">
            {(Object.keys(views) as View[]).map((v) => (
              <button key={v} aria-pressed={v === view} onClick={() => (setView(v), zoom(undefined))}>
                {v}
              </button>
            ))}
          </div>
        )}
      </div>
      {error && <Notice error={error} />}
      {flame?.notes?.map((n) => (
        <p key={n} class="notice">
          {n}
        </p>
      ))}
      {flame && top && root && (
        <>
          <p class="reason">
            {span(top.cpu)} on CPU and {span(top.waiting ?? 0)} off CPU in {span(flame.over)}, over all subtasks. Click a function to zoom in.{" "}
            {open && (
              <button class="plain" onClick={() => zoom(undefined)}>
                Reset zoom
              </button>
            )}
          </p>
          {time(root) > 0 ? (
            <div class="flame">
              <Frames of={[root]} whole={time(root)} time={time} zoom={zoom} root />
            </div>
          ) : (
            <p class="empty">{views.Mixed(top) ? "There are no samples of this type." : "There are no samples: the subtasks were idle or backpressured."}</p>
          )}
        </>
      )}
    </div>
  );
}

function Frames({ of, whole, time, zoom, root }: { of: Frame[]; whole: number; time: Time; zoom: (f: Frame) => void; root?: boolean }) {
  return (
    <>
      {of
        .filter((f) => time(f) > 0)
        .map((f) => (
          <div key={f.name} class="frame" style={{ width: `${(100 * time(f)) / whole}%` }}>
            <button
              onClick={() => zoom(f)}
              title={`${f.name}: ${span(f.cpu)} on CPU, ${span(f.waiting ?? 0)} off CPU; ${share(time(f) / whole)} of its caller`}
              style={{ "--hue": hue(f.name) }}
            >
              {root ? f.name : f.name.replace(/\[.*\]/, "").replace(/^.*\//, "")}
            </button>
            {f.below && (
              <div class="below">
                <Frames of={f.below} whole={time(f)} time={time} zoom={zoom} />
              </div>
            )}
          </div>
        ))}
    </>
  );
}

/** hue gives all functions of a package the same colour. */
function hue(name: string): number {
  const path = name.replace(/\[.*/, ""); // Type arguments contain import paths too.
  let h = 7;
  for (const c of path.slice(0, path.indexOf(".", path.lastIndexOf("/") + 1))) h = (h * 31 + c.charCodeAt(0)) % 360;
  return h;
}
