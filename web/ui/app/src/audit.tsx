import { get, type Schemas } from "./api";
import { ago, date } from "./format";
import { useLive, useNow } from "./hooks";
import { List } from "./list";
import { Notice, Status } from "./parts";

type Entry = Schemas["AuditEntry"];

const limit = 500;

export function Audit() {
  const now = useNow();
  const log = useLive<Entry[]>(async (_, signal) => (await get<{ items: Entry[] }>("/v1/audit", { limit }, signal)).items, 5000, []);
  const entries = [...(log.value ?? [])].sort((a, b) => b.time - a.time);
  return (
    <>
      <h1>Audit log</h1>
      {log.error && <Notice error={log.error} />}
      {log.value && !entries.length && <p class="empty">The audit log is empty.</p>}
      {entries.length > 0 && (
        <List
          label="Entries"
          items={entries}
          id={(e) => `${e.server} ${e.request} ${e.time}`}
          note={(e) => [e.error, e.detail].filter(Boolean).join("\n")}
          columns={[
            { title: "Time", value: (e) => e.time, cell: (e) => <span class="when" title={date(e.time)}>{ago(e.time, now)}</span> },
            { title: "Token", value: (e) => e.who || "–" },
            { title: "Action", value: (e) => e.what },
            { title: "Target", value: (e) => e.about },
            { title: "Result", value: (e) => e.result, cell: (e) => <Status of={e.result} /> },
            { title: "Client address", value: (e) => e.from, rest: true },
          ]}
        />
      )}
      {entries.length === limit && <p class="reason">These are the latest {limit} entries.</p>}
    </>
  );
}
