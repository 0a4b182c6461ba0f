import { get, type Schemas } from "./api";
import { ago, date } from "./format";
import { useLive, useNow } from "./hooks";
import { Notice, Status } from "./parts";

type Entry = Schemas["AuditEntry"];

export function Audit() {
  const now = useNow();
  const log = useLive<Entry[]>(async (_, signal) => (await get<{ items: Entry[] }>("/v1/audit", { limit: 500 }, signal)).items, 5000, []);
  const entries = [...(log.value ?? [])].sort((a, b) => b.time - a.time);
  return (
    <>
      <h1>Audit log</h1>
      {log.error && <Notice error={log.error} />}
      {log.value && !entries.length && <p class="empty">The audit log is empty.</p>}
      <div class="wide">
        <table>
          <thead>
            <tr>
              <th>Time</th>
              <th>Token</th>
              <th>Action</th>
              <th>Target</th>
              <th>Result</th>
              <th>Client address</th>
            </tr>
          </thead>
          <tbody>
            {entries.map((e) => (
              <tr key={`${e.server} ${e.request} ${e.time}`}>
                <td title={date(e.time)}>{ago(e.time, now)}</td>
                <td>{e.who || "–"}</td>
                <td>{e.what}</td>
                <td>
                  {e.about}
                  {e.detail && <div class="reason">{e.detail}</div>}
                </td>
                <td>
                  <Status of={e.result} />
                  {e.error && <div class="reason">{e.error}</div>}
                </td>
                <td>{e.from}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}
