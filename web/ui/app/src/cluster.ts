// The lists that several pages read, and what they say about the health of their items.
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import { all, get, type Agent, type DatabaseObject, type Job, type Schemas, type Stream } from "./api";
import { cause, exact } from "./format";
import { useLive, type Live } from "./hooks";
import { to } from "./place";

export const Endpoints = createContext<Schemas["InspectEndpoints"]>({ http: "" });

const refreshEvery = 3000;

/** usePart reads from a part of the cluster. If the cluster lacks that part, the value is none. */
export function usePart<T>(part: "kafka" | "postgres", read: (signal: AbortSignal) => Promise<T>, none: T, on: unknown[] = []): Live<T> {
  const present = !!useContext(Endpoints)[part];
  return useLive(async (_, signal) => (present ? read(signal) : none), refreshEvery, [present, ...on]);
}

export const useAll = <T>(path: string) => useLive<T[]>((_, signal) => all(path, signal), refreshEvery, []);
export const useHealth = () => useLive<Schemas["HealthCluster"]>((_, signal) => get("/v1/cluster", {}, signal), refreshEvery, []);
export const useStreams = () => usePart("kafka", (signal) => all<Stream>("/v1/streams", signal), []);
export const useGroups = () => usePart<Schemas["StreamGroupList"]>("kafka", (signal) => get("/v1/consumer-groups", {}, signal), { items: [] });
export const useCatalog = () => usePart<Schemas["Catalog"]>("postgres", (signal) => get("/v1/database/catalog", {}, signal), { agent: "", databases: [] });

/** Tone marks a failure as bad, and a warning as odd. */
export type Tone = "bad" | "odd" | "";

export const severity = (tone: Tone) => ["bad", "odd", ""].indexOf(tone);

export const agentTone = (a: Agent): Tone => (a.status === "lost" || a.status === "unwritable" ? "bad" : "");

export const jobTone = (j: Job): Tone => (j.status === "failed" ? "bad" : j.findings?.length || (j.status === "pending" && j.reason) ? "odd" : "");

export const jobProblem = (j: Job) =>
  [j.reason && cause(j.reason).split("\n")[0], ...(j.findings ?? []).map((f) => `${f.text} ${f.hint ?? ""}`)].filter(Boolean).join("\n");

export const objectProblem = (o: DatabaseObject) =>
  [o.error, o.warning, o.bad_records && `Bad records: ${exact.format(o.bad_records)}`, o.late_records && `Late rows dropped: ${exact.format(o.late_records)}`]
    .filter(Boolean)
    .join(" · ");

export const objectTone = (o: DatabaseObject): Tone => (o.error ? "bad" : objectProblem(o) ? "odd" : "");

/** hasRows reports whether an object stores rows. A sink or a replication only passes changes on. */
export const hasRows = (o: DatabaseObject) => !!o.state && o.kind !== "sink" && o.kind !== "job";

export const qualified = (o: DatabaseObject) => (o.schema === "public" || !o.schema ? o.name : `${o.schema}.${o.name}`);

/** clusterName tells an object from those of other databases. */
export const clusterName = (database: string, o: DatabaseObject) => (database === "weir" ? qualified(o) : `${database}.${o.schema}.${o.name}`);

/** progress returns the completed share of a running backfill. */
export const progress = (o: DatabaseObject) =>
  o.backfill_total && o.state !== "ready" ? Math.min(1, (o.backfill_rows ?? 0) / o.backfill_total) : undefined;

// These names are in the query, because they may be anything, including "..".
export const toDatabase = (database: string) => `${to("views")}?${new URLSearchParams({ database })}`;
export const toObject = (database: string, object: string) => `${to("views")}?${new URLSearchParams({ database, object })}`;
export const toGroup = (group: string) => `${to("streams")}?${new URLSearchParams({ group })}`;
export const toSubject = (subject: string) => `${to("schemas")}?${new URLSearchParams({ subject })}`;
