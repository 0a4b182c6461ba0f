import { useState } from "preact/hooks";
import type { Schemas } from "./api";
import { date } from "./format";
import { Dialog } from "./parts";
import { written, type Past } from "./sql_text";

/** Tables lists the tables that a script can use. A click on a column inserts its name. */
export function Tables({ of, none, insert }: { of: Schemas["SQLTable"][]; none: string; insert: (text: string) => void }) {
  const [find, setFind] = useState("");
  const fits = (item: { name: string }) => item.name.toLowerCase().includes(find.toLowerCase());
  const shown = of.filter((t) => fits(t) || t.columns.some(fits));
  return (
    <aside class="card" aria-label="Tables">
      <h2>Tables</h2>
      {(of.length > 3 || find) && <input type="search" placeholder="Find a table or column" aria-label="Find a name" value={find} onInput={(e) => setFind(e.currentTarget.value)} />}
      {!shown.length && <p class="reason">{find ? "Nothing has such a name." : none}</p>}
      <div class="table-list">
        {shown.map((t) => (
          <Table key={t.name} of={t} expanded={shown.length <= 3} insert={insert} />
        ))}
      </div>
    </aside>
  );
}

function Table({ of, expanded, insert }: { of: Schemas["SQLTable"]; expanded: boolean; insert: (text: string) => void }) {
  const [open = expanded, setOpen] = useState<boolean>();
  return (
    <details open={open}>
      <summary title={of.name} onClick={(e) => (e.preventDefault(), setOpen(!open))}>{of.name}</summary>
      {open &&
        of.columns.map((c) => (
          <button key={c.name} type="button" title={`${c.name} ${c.type}`} onClick={() => insert(written(c.name))}>
            <span>{c.name}</span> <small>{c.type}</small>
          </button>
        ))}
    </details>
  );
}

export function History({ past, pick, clear, close }: { past: Past[]; pick: (p: Past) => void; clear: () => void; close: () => void }) {
  return (
    <Dialog title="History" close={close}>
      <form method="dialog">
        <div class="history">
          {past.map((p) => (
            <button key={p.time} onClick={() => pick(p)}>
              <code class="clamp">{p.text}</code>
              <small>{date(p.time)} · {p.database || "no database"}</small>
            </button>
          ))}
        </div>
        <p class="reason">The history lasts until you close this browser tab. It omits scripts that mention a secret or a password.</p>
        <div class="buttons">
          <button onClick={clear}>Clear</button>
          <button>Close</button>
        </div>
      </form>
    </Dialog>
  );
}
