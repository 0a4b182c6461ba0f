import { get, type Schemas } from "./api";
import { exact } from "./format";
import { useLive } from "./hooks";
import { Facts, Notice } from "./parts";
import { to } from "./place";

/** GroupTable lists the consumer groups: all of them, or those of one stream. */
export function GroupTable({ stream }: { stream?: string }) {
  const live = useLive<Schemas["StreamGroupList"]>((_, signal) => get("/v1/consumer-groups", {}, signal), 3000, []);
  const groups = live.value?.items.filter((g) => !stream || g.streams.includes(stream));
  return (
    <>
      <h2>Consumer groups</h2>
      {live.error && <Notice error={live.error} />}
      {groups?.length === 0 && <p class="empty">There are no consumer groups.</p>}
      {!!groups?.length && (
        <div class="wide tall" tabIndex={0} role="region" aria-label="Consumer groups">
          <table>
            <thead>
              <tr>
                <th>Group</th>
                <th>State</th>
                <th class="number">Members</th>
                <th class="number">Total lag</th>
                <th class="rest">Streams</th>
              </tr>
            </thead>
            <tbody>
              {groups.map((g) => (
                <tr key={g.name}>
                  <td>
                    <a href={`${to("streams")}?${new URLSearchParams({ group: g.name })}`}>{g.name}</a>
                  </td>
                  <td>{g.state}</td>
                  <td class="number">{g.members}</td>
                  <td class="number">{exact.format(g.lag)}</td>
                  <td class="rest">{g.streams.join(", ")}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </>
  );
}

/** GroupPage shows the progress of a consumer group in each partition. */
export function GroupPage({ name }: { name: string }) {
  const live = useLive<Schemas["StreamGroup"]>((_, signal) => get("/v1/consumer-group", { group: name }, signal), 2000, [name]);
  const g = live.value;
  if (!g) return live.error ? <Notice error={live.error} /> : <p class="empty">Loading …</p>;
  return (
    <>
      <h1>Consumer group {name}</h1>
      {live.error && <Notice error={live.error} />}
      <Facts of={[["State", g.state], ["Members", g.members], ["Total lag", exact.format(g.lag)]]} />
      <div class="wide tall" tabIndex={0} role="region" aria-label="Partitions">
        <table>
          <thead>
            <tr>
              <th>Stream</th>
              <th class="number">Partition</th>
              <th class="number">Committed offset</th>
              <th class="number">End offset</th>
              <th class="number">Lag</th>
              <th class="rest">Client</th>
            </tr>
          </thead>
          <tbody>
            {g.partitions?.map((p) => (
              <tr key={`${p.stream} ${p.partition}`}>
                <td>
                  <a href={to("streams", p.stream)}>{p.stream}</a>
                </td>
                <td class="number">{p.partition}</td>
                <td class="number">{p.committed < 0 ? "none" : p.committed}</td>
                <td class="number">{p.end}</td>
                <td class="number">{p.committed < 0 ? "" : exact.format(p.lag)}</td>
                <td class="rest">{p.client}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}
