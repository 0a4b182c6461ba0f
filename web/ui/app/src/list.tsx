import { Fragment, type ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { exact } from "./format";
import { choose, usePlace } from "./place";

export interface Column<T> {
  title: string;
  /** The value by which the column is sorted and, if it is a string, searched. */
  value?: (item: T) => string | number | undefined;
  /** The content of a cell. Default: the value. */
  cell?: (item: T) => ComponentChildren;
  number?: boolean;
  /** Narrow windows omit the column. */
  rest?: boolean;
}

interface Props<T> {
  /** The accessible name, in the plural. */
  label: string;
  /** The items in their default order. */
  items: T[];
  columns: Column<T>[];
  id: (item: T) => string;
  /** The prefix of the list's URL parameters, for a page with several lists. */
  scope?: string;
  /** The class of a row: bad for a failure, odd for a warning. */
  tone?: (item: T) => string;
  /** Text below a row, which is also searched. */
  note?: (item: T) => string | undefined;
  pageSize?: number;
  /** Further filters, beside the search field. */
  children?: ComponentChildren;
}

export const collator = new Intl.Collator("en", { numeric: true });

/** compare puts missing values last in either direction. */
function compare(a: string | number | undefined, b: string | number | undefined, direction: number): number {
  if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined);
  return direction * (typeof a === "number" && typeof b === "number" ? a - b : collator.compare(String(a), String(b)));
}

const classOf = <T,>(c: Column<T>) => `${c.number ? "number" : ""} ${c.rest ? "rest" : ""}`;

function cellOf<T>(c: Column<T>, item: T): ComponentChildren {
  const content = (c.cell ?? c.value)?.(item);
  return typeof content === "number" ? exact.format(content) : content;
}

/** List is a table that can be searched, sorted and paged. The URL holds its state. */
export function List<T>({ label, items, columns, id, scope = "", tone, note, pageSize = 25, children }: Props<T>) {
  const { query } = usePlace();
  const find = query.get(`${scope}find`) ?? "";
  const order = query.get(`${scope}sort`) ?? "";
  const direction = order.startsWith("-") ? -1 : 1;
  const sorted = columns.find((c) => c.value && c.title === order.replace(/^-/, ""));
  const words = find.toLowerCase().split(/\s+/).filter(Boolean);
  const textOf = (item: T) => [...columns.map((c) => c.value?.(item)), note?.(item)].filter((v) => typeof v === "string").join(" ").toLowerCase();
  const matching = items.filter((item) => words.every((word) => textOf(item).includes(word)));
  if (sorted) matching.sort((a, b) => compare(sorted.value!(a), sorted.value!(b), direction));
  const pages = Math.ceil(matching.length / pageSize);
  const page = Math.max(1, Math.min(pages, parseInt(query.get(`${scope}page`) ?? "") || 1));
  const first = (page - 1) * pageSize;
  const shown = matching.slice(first, first + pageSize);
  const set = (name: string, value: string) => {
    choose(`${scope}page`, "");
    choose(scope + name, value);
  };
  // A third click restores the default order.
  const sortBy = (c: Column<T>) => {
    const cycle = c.number ? [`-${c.title}`, c.title, ""] : [c.title, `-${c.title}`, ""];
    set("sort", cycle[(cycle.indexOf(order) + 1) % cycle.length]!);
  };
  const prompt = `Search ${label.toLowerCase()}`;
  return (
    <div class="list">
      {(!scope || items.length > 8 || find) && (
        <div class="toolbar">
          <input type="search" placeholder={prompt} aria-label={prompt} value={find} onInput={(e) => set("find", e.currentTarget.value)} />
          {children}
          {pages > 1 && (
            <nav class="pager" aria-label={`Pages of ${label.toLowerCase()}`}>
              <span aria-live="polite">{`${exact.format(first + 1)}–${exact.format(first + shown.length)} of ${exact.format(matching.length)}`}</span>
              <button aria-disabled={page === 1} onClick={() => set("page", String(Math.max(1, page - 1)))}>
                Previous
              </button>
              <button aria-disabled={page === pages} onClick={() => set("page", String(Math.min(pages, page + 1)))}>
                Next
              </button>
            </nav>
          )}
        </div>
      )}
      <div class="wide" tabIndex={0} role="region" aria-label={label}>
        <table>
          <thead>
            <tr>
              {columns.map((c) => (
                <th key={c.title} class={classOf(c)} aria-sort={c !== sorted ? undefined : direction > 0 ? "ascending" : "descending"}>
                  {c.value ? (
                    <button class="sort" onClick={() => sortBy(c)}>
                      {c.title}
                      <span aria-hidden="true">{c === sorted && (direction > 0 ? " ↑" : " ↓")}</span>
                    </button>
                  ) : (
                    c.title
                  )}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {shown.map((item) => (
              <Fragment key={id(item)}>
                <tr class={tone?.(item)}>
                  {columns.map((c) => (
                    <td key={c.title} class={classOf(c)}>
                      {cellOf(c, item)}
                    </td>
                  ))}
                </tr>
                {note?.(item) && (
                  <tr class={`why ${tone?.(item) ?? ""}`}>
                    <td colSpan={columns.length}>
                      <Note text={note(item)!} />
                    </td>
                  </tr>
                )}
              </Fragment>
            ))}
          </tbody>
        </table>
      </div>
      {!shown.length && <p class="empty">No {label.toLowerCase()} match the filter.</p>}
    </div>
  );
}

const noteLength = 300;

function Note({ text }: { text: string }) {
  const [whole, expand] = useState(false);
  if (whole || text.length <= noteLength) return <>{text}</>;
  return (
    <>
      {text.slice(0, noteLength)}… <button class="plain" onClick={() => expand(true)}>show all</button>
    </>
  );
}

/** Filter is a drop-down list whose choice is a parameter of the URL. */
export function Filter({ name, label, all, options }: { name: string; label: string; all: string; options: string[] }) {
  const chosen = usePlace().query.get(name) ?? "";
  const change = (value: string) => {
    choose("page", "");
    choose(name, value);
  };
  return (
    <select aria-label={label} value={chosen} onChange={(e) => change(e.currentTarget.value)}>
      <option value="">{all}</option>
      {[...new Set([...options, chosen])].filter(Boolean).map((o) => (
        <option key={o} value={o}>
          {o}
        </option>
      ))}
    </select>
  );
}
