import { get, type Schemas } from "./api";
import { offlineNote } from "./brokers";
import { toGroup } from "./cluster";
import { Empty } from "./connect";
import { exact } from "./format";
import { useLive } from "./hooks";
import { List } from "./list";
import { Facts, Notice, Status, Title } from "./parts";
import { to } from "./place";

/** GroupTable lists the consumer groups. */
export function GroupTable() {
  const live = useLive<Schemas["StreamGroupList"]>((_, signal) => get("/v1/consumer-groups", {}, signal), 3000, []);
  const groups = live.value?.items;
  return (
    <>
      {live.error && <Notice error={live.error} />}
      {groups?.length === 0 && (
        <Empty title="There are no consumer groups yet." clients={["kafka"]}>
          A group appears when a Kafka consumer with a <code>group.id</code> subscribes to a stream.
        </Empty>
      )}
      {!!groups?.length && (
        <List
          label="Consumer groups"
          scope="groups-"
          items={groups}
          id={(g) => g.name}
          note={offlineNote}
          columns={[
            { title: "Group", value: (g) => g.name, cell: (g) => <a href={toGroup(g.name)}>{g.name}</a> },
            { title: "State", value: (g) => g.state, cell: (g) => <Status of={g.state} /> },
            { title: "Streams", value: (g) => g.streams.join(", "), rest: true },
            { title: "Members", value: (g) => g.members, number: true, rest: true },
            { title: "Total lag", value: (g) => g.lag, number: true },
          ]}
        />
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
      <Title list="consumer groups" href={`${to("streams")}?tab=groups`} name={name} />
      {live.error && <Notice error={live.error} />}
      <Facts of={[["State", g.state], ["Members", g.members], ["Total lag", exact.format(g.lag)]]} />
      <List
        label="Partitions"
        scope="partitions-"
        items={g.partitions ?? []}
        id={(p) => `${p.stream} ${p.partition}`}
        tone={(p) => (p.error ? "bad" : "")}
        note={(p) => p.error && `This partition is offline, so the total omits its lag: ${p.error}`}
        columns={[
          { title: "Stream", value: (p) => p.stream, cell: (p) => <a href={to("streams", p.stream)}>{p.stream}</a> },
          { title: "Partition", value: (p) => p.partition, number: true },
          { title: "Committed offset", value: (p) => p.committed, cell: (p) => (p.committed < 0 ? "none" : p.committed), number: true, rest: true },
          { title: "End offset", value: (p) => (p.error ? undefined : p.end), number: true, rest: true },
          { title: "Lag", value: (p) => (p.committed < 0 || p.error ? undefined : p.lag), number: true },
          { title: "Client", value: (p) => p.client, rest: true },
        ]}
      />
    </>
  );
}
