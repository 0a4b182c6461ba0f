import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { Refused } from "./api";
import { share } from "./format";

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
