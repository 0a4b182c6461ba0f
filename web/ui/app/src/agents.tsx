import { useState } from "preact/hooks";
import { all, ask, type Agent, type Done, type Schemas, Refused } from "./api";
import { agentTone, severity, useHealth } from "./cluster";
import { ago } from "./format";
import { useLive, useNow } from "./hooks";
import { List, type Column } from "./list";
import { useMay } from "./me";
import { Notice, Status } from "./parts";

/** Tolerance shows how many failures the cluster tolerates, and the agents that reduce that number. */
function Tolerance({ of }: { of: Schemas["HealthCluster"] }) {
  return (
    <>
      <p>
        <strong>Tolerated failures: {of.tolerance}.</strong> By voters: {of.voter_tolerance} ({of.healthy_voters} of {of.voters} healthy).
        {of.replica_tolerance !== undefined && ` By stream replicas: ${of.replica_tolerance}${of.replica_problem ? ` (${of.replica_problem})` : ""}.`}
      </p>
      {of.nodes.filter((n) => n.problem).map((n) => <p key={n.id} class="reason">{n.name} ({n.role}): {n.problem}</p>)}
    </>
  );
}

export function Agents() {
  const now = useNow();
  const may = useMay("admin");
  const agents = useLive<Agent[]>((_, signal) => all("/v1/nodes", signal), 3000, []);
  const health = useHealth();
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
    a.status === "ready" || a.status === "unwritable" ? (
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
  const items = agents.value?.toSorted((a, b) => severity(agentTone(a)) - severity(agentTone(b)));
  return (
    <>
      <h1>Agents</h1>
      {(error ?? agents.error) && <Notice error={(error ?? agents.error)!} />}
      {health.value && !health.error && <Tolerance of={health.value} />}
      {said && <p role="status">{said}</p>}
      {items && <List label="Agents" items={items} columns={columns} id={(a) => a.node.id} tone={agentTone} />}
    </>
  );
}
