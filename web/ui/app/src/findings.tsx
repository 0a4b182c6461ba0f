import type { Finding } from "./api";
import { choose } from "./place";

/** Findings lists the problems of a running job, each with a remedy. */
export function Findings({ of }: { of: Finding[] }) {
  return (
    <ul class="findings" aria-label="Warnings">
      {of.map((f) => (
        <li key={f.kind}>
          <strong>{f.text}</strong> {f.hint}{" "}
          {f.operator && (
            <button class="plain" onClick={() => (choose("tab", ""), choose("operator", f.operator!))}>
              Show operator
            </button>
          )}
        </li>
      ))}
    </ul>
  );
}
