import { useState } from "preact/hooks";
import { all, ask, type Agent, type Done, Refused } from "./api";
import { ago } from "./format";
import { useLive, useNow } from "./hooks";
import { List, type Column } from "./list";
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
  const name = (a: Agent) => (
    <>
      {a.node.name}
      {a.leader ? <span class="tag">leader</span> : a.node.server && <span class="tag">server</span>}
      <div class="reason">{a.node.id}</div>
    </>
  );
  const action = (a: Agent) =>
    a.status === "ready" ? (
      <button onClick={() => change(a, "drain")}>Drain</button>
    ) : (
      a.status.startsWith("drain") && <button onClick={() => change(a, "undrain")}>Undrain</button>
    );
  const columns: Column<Agent>[] = [
    { title: "Agent", value: (a) => `${a.node.name} ${a.node.id}`, cell: name },
    { title: "Status", value: (a) => a.status, cell: (a) => <Status of={a.status} /> },
    { title: "Slots in use", value: (a) => a.slots_used, cell: (a) => `${a.slots_used} of ${a.node.slots}`, number: true, rest: true },
    { title: "Executors", value: (a) => a.allocs, number: true, rest: true },
    { title: "Zone", value: (a) => a.node.zone, rest: true },
    { title: "Version", value: (a) => a.node.version, rest: true },
    { title: "Last heartbeat", value: (a) => a.seen, cell: (a) => !!a.seen && ago(a.seen, now), rest: true },
  ];
  if (may) columns.push({ title: "Actions", cell: action });
  const items = agents.value?.toSorted((a, b) => Number(b.status === "lost") - Number(a.status === "lost"));
  return (
    <>
      <h1>Agents</h1>
      {(error ?? agents.error) && <Notice error={(error ?? agents.error)!} />}
      {said && <p role="status">{said}</p>}
      {items && <List label="Agents" items={items} columns={columns} id={(a) => a.node.id} tone={(a) => (a.status === "lost" ? "bad" : "")} />}
    </>
  );
}
