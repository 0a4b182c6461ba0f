import { useState } from "preact/hooks";
import { all, ask, type Agent, type Done, Refused } from "./api";
import { ago } from "./format";
import { useLive, useNow } from "./hooks";
import { useMay } from "./me";
import { Notice, Status } from "./parts";

export function Agents() {
  const now = useNow();
  const may = useMay("admin");
  const agents = useLive<Agent[]>((_, signal) => all("/v1/nodes", signal), 3000, []);
  const [said, say] = useState("");
  const [error, fail] = useState<Refused>();
  const change = async (a: Agent, what: "drain" | "undrain") => {
    const warning = `No new executors are scheduled on ${a.node.name}, and its jobs move to other agents. Each job restarts once.`;
    if (what === "drain" && !confirm(warning)) return;
    try {
      fail(undefined);
      say((await ask<Done>("POST", `/v1/nodes/${encodeURIComponent(a.node.id)}/${what}`)).message);
      agents.again();
    } catch (err) {
      fail(err as Refused);
    }
  };
  return (
    <>
      <h1>Agents</h1>
      {(error ?? agents.error) && <Notice error={(error ?? agents.error)!} />}
      {said && <p role="status">{said}</p>}
      <div class="wide">
        <table>
          <thead>
            <tr>
              <th>Agent</th>
              <th>Status</th>
              <th class="number">Slots in use</th>
              <th class="number">Executors</th>
              <th>Zone</th>
              <th>Version</th>
              <th>Last heartbeat</th>
              {may && <th>Actions</th>}
            </tr>
          </thead>
          <tbody>
            {(agents.value ?? []).map((a) => (
              <tr key={a.node.id} class={a.status === "lost" ? "bad" : ""}>
                <td>
                  {a.node.name}
                  {a.leader ? <span class="tag">leader</span> : a.node.server && <span class="tag">server</span>}
                  <div class="reason">{a.node.id}</div>
                </td>
                <td>
                  <Status of={a.status} />
                </td>
                <td class="number">
                  {a.slots_used} of {a.node.slots}
                </td>
                <td class="number">{a.allocs}</td>
                <td>{a.node.zone}</td>
                <td>{a.node.version}</td>
                <td>{a.seen ? ago(a.seen, now) : ""}</td>
                {may && (
                  <td>
                    {a.status === "ready" ? (
                      <button onClick={() => change(a, "drain")}>Drain</button>
                    ) : (
                      a.status.startsWith("drain") && <button onClick={() => change(a, "undrain")}>Undrain</button>
                    )}
                  </td>
                )}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}
