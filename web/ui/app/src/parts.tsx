import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Refused } from "./api";
import { share } from "./format";
import { choose, usePlace } from "./place";

export function Notice({ error }: { error: Refused }) {
  return (
    <p class="notice" role="alert">
      <strong>{error.message}</strong> {error.hint}
    </p>
  );
}

export const Status = ({ of }: { of: string }) => <span class={`status ${of}`}>{of}</span>;

/** Meter shows a share as a bar and a percentage. */
export function Meter({ of, title, kind = "" }: { of: number; title: string; kind?: string }) {
  return (
    <span class={`meter ${kind}`} title={`${title}: ${share(of)}`}>
      <span class="bar">
        <span style={{ width: `${Math.min(100, of * 100)}%` }} />
      </span>
      {share(of)}
    </span>
  );
}

export function Dialog({ title, close, children }: { title: string; close: () => void; children: ComponentChildren }) {
  const at = useRef<HTMLDialogElement>(null);
  useEffect(() => at.current?.showModal(), []);
  return (
    <dialog ref={at} onClose={close} aria-labelledby="dialog-title">
      <h2 id="dialog-title">{title}</h2>
      {children}
    </dialog>
  );
}

/** Facts shows labelled values and omits the empty ones. */
export function Facts({ of }: { of: [string, ComponentChildren][] }) {
  return (
    <dl class="facts">
      {of
        .filter(([, value]) => value !== undefined && value !== "" && value !== null)
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

/** Pending stands in for a value that has not arrived. */
export const Pending = ({ error }: { error?: Refused }) => (error ? <Notice error={error} /> : <p class="empty">Loading …</p>);

/** Title is the heading of an object's page, below a link to its list. */
export function Title({ list, href, name, children }: { list: string; href: string; name: string; children?: ComponentChildren }) {
  return (
    <div>
      <a class="back" href={href}>
        ‹ All {list}
      </a>
      <div class="bar-of-title">
        <h1>{name}</h1>
        {children}
      </div>
    </div>
  );
}

export type Tab = [id: string, title: string, panel: ComponentChildren];

/** Tabs shows one of several panels. The URL holds the choice, and the arrow keys change it. */
export function Tabs({ label, of }: { label: string; of: Tab[] }) {
  const { query } = usePlace();
  const at = Math.max(0, of.findIndex(([id]) => id === query.get("tab")));
  const [chosen, , panel] = of[at]!;
  const open = (i: number) => choose("tab", i ? of[i]![0] : "");
  const move = (e: KeyboardEvent) => {
    const next = { ArrowRight: (at + 1) % of.length, ArrowLeft: (at + of.length - 1) % of.length, Home: 0, End: of.length - 1 }[e.key];
    if (next === undefined || e.altKey) return;
    e.preventDefault();
    open(next);
    document.getElementById(`tab-${of[next]![0]}`)?.focus();
  };
  return (
    <>
      <div class="tabs" role="tablist" aria-label={label} onKeyDown={move}>
        {of.map(([id, title], i) => (
          <button key={id} role="tab" id={`tab-${id}`} aria-selected={i === at} tabIndex={i === at ? 0 : -1} aria-controls="panel" onClick={() => open(i)}>
            {title}
          </button>
        ))}
      </div>
      <div role="tabpanel" id="panel" key={chosen} aria-labelledby={`tab-${chosen}`}>
        {panel}
      </div>
    </>
  );
}

/** Copy copies a text. Browsers offer the clipboard only over HTTPS and on loopback addresses. */
export function Copy({ text, what }: { text: string; what: string }) {
  const [said, say] = useState("Copy");
  if (!navigator.clipboard) return null;
  const copy = () => navigator.clipboard.writeText(text).then(() => say("Copied"), () => say("Not allowed"));
  return (
    <button class="copy" aria-label={`${said} ${what}`} onClick={copy} onBlur={() => say("Copy")}>
      {said}
    </button>
  );
}
