import { useState } from "preact/hooks";
import { get, job as path, type Flame, type Frame, Refused } from "./api";
import { share, span } from "./format";
import { Notice } from "./parts";

const seconds = 5;

/** FlameGraph shows where the tasks of an operator spend their time: a line for each depth of calls. */
export function FlameGraph({ job, operator }: { job: string; operator: string }) {
  const [flame, set] = useState<Flame>();
  const [error, fail] = useState<Refused>();
  const [busy, work] = useState(false);
  const [open, zoom] = useState<Frame>();
  const look = async () => {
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
  const top: Frame | undefined = flame && { name: flame.operators.join(" > "), cpu: flame.frames.reduce((n, f) => n + f.cpu, 0), below: flame.frames };
  const root = open ?? top;
  return (
    <div>
      <button onClick={look} disabled={busy}>
        {busy ? `Profiling for ${seconds} s …` : "Flame graph"}
      </button>
      {error && <Notice error={error} />}
      {root && !root.cpu && <p class="empty">Its tasks did no work in that time.</p>}
      {root && root.cpu > 0 && (
        <>
          <p class="reason">
            {span(top!.cpu)} of processor time in {span(flame!.over)}. A click makes a function as wide as the page.{" "}
            {open && (
              <button class="plain" onClick={() => zoom(undefined)}>
                Show all
              </button>
            )}
          </p>
          <div class="flame">
            <Frames of={[root]} whole={root.cpu} zoom={zoom} />
          </div>
        </>
      )}
    </div>
  );
}

function Frames({ of, whole, zoom }: { of: Frame[]; whole: number; zoom: (f: Frame) => void }) {
  return (
    <>
      {of.map((f) => (
        <div key={f.name} class="frame" style={{ width: `${(100 * f.cpu) / whole}%` }}>
          <button onClick={() => zoom(f)} title={`${f.name}: ${span(f.cpu)}, ${share(f.cpu / whole)}`} style={{ "--hue": hue(f.name) }}>
            {f.name.slice(f.name.lastIndexOf("/") + 1)}
          </button>
          {f.below && (
            <div class="below">
              <Frames of={f.below} whole={f.cpu} zoom={zoom} />
            </div>
          )}
        </div>
      ))}
    </>
  );
}

/** hue gives all functions of a package the same colour. */
function hue(name: string): number {
  let h = 7;
  for (const c of name.slice(0, name.indexOf(".", name.lastIndexOf("/") + 1))) h = (h * 31 + c.charCodeAt(0)) % 360;
  return h;
}
