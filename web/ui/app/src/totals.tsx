import type { Operator, Stats } from "./api";
import { backlog, exact } from "./format";
import { Facts } from "./parts";

/** Totals shows the backlogs, late and bad records of all operators, and the user-defined counters. */
export function Totals({ of: { operators, counters } }: { of: Stats }) {
  /** each lists a value for those operators that have one. */
  const each = (label: string, value: (o: Operator) => string) => {
    const all = operators.filter(value).map((o) => (
      <div key={o.id}>
        {o.name}: {value(o)}
      </div>
    ));
    return [label, all.length ? all : undefined] as [string, typeof all | undefined];
  };
  const records = [
    each("Source backlog", backlog),
    each("Late records", (o) => (o.late_records ? exact.format(o.late_records) : "")),
    each("Bad records", (o) => (o.bad_records ? exact.format(o.bad_records) : "")),
  ];
  const named = Object.entries(counters ?? {}).sort(([a], [b]) => a.localeCompare(b));
  const anyRecords = records.some(([, value]) => value);
  if (!anyRecords && !named.length) return null;
  return (
    <div style={{ display: "grid", gap: "1rem", marginTop: "1rem" }}>
      {anyRecords && (
        <section class="card" aria-label="Backlog, late and bad records">
          <Facts of={records} />
        </section>
      )}
      {named.length > 0 && (
        <section class="card" aria-label="Counters">
          <h2>Counters</h2>
          <Facts of={named.map(([name, n]) => [name, exact.format(n)])} />
        </section>
      )}
    </div>
  );
}
