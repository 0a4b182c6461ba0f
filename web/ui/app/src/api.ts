import type { components } from "./schema";

/** The types of the HTTP API, generated from its OpenAPI description. */
export type Schemas = components["schemas"];
export type Job = Schemas["JobInfo"];
export type Graph = Schemas["JobGraph"];
export type Stats = Schemas["JobStats"];
export type Operator = Schemas["OperatorStats"];
export type Point = Schemas["JobPoint"];
export type Event = Schemas["JobEvent"];
export type Checkpoint = Schemas["CheckpointInfo"];
export type Agent = Schemas["NodeInfo"];
export type Caller = Schemas["Caller"];
export type Done = Schemas["Done"];
export type LogLine = Schemas["LogLine"];
export type Flame = Schemas["Flame"];
export type Frame = Schemas["FlameFrame"];
export type Finding = Schemas["Finding"];
export type Sample = Schemas["Sample"];
export type Stream = Schemas["StreamInfo"];
export type Database = Schemas["Database"];
export type DatabaseObject = Schemas["DatabaseObject"];

/** Refused is an error response, with a hint on how to resolve it. */
export class Refused extends Error {
  constructor(
    readonly code: string,
    message: string,
    readonly hint = "",
  ) {
    super(message);
  }
}

export const refusal = (err: unknown) => (err instanceof Refused ? err : new Refused("internal", String(err)));

type Query = Record<string, string | number | boolean | undefined>;

export interface Request {
  query?: Query;
  body?: unknown;
  signal?: AbortSignal;
}

function url(path: string, query: Query = {}): string {
  const q = new URLSearchParams();
  for (const [k, v] of Object.entries(query)) if (v !== undefined && v !== "") q.set(k, String(v));
  return q.size ? `${path}?${q}` : path;
}

async function send(method: string, path: string, r: Request): Promise<Response> {
  const init: RequestInit = { method, signal: r.signal };
  if (r.body instanceof Blob) {
    init.body = r.body;
  } else if (r.body !== undefined) {
    init.body = JSON.stringify(r.body);
    init.headers = { "Content-Type": "application/json" };
  }
  let response: Response;
  try {
    response = await fetch(url(path, r.query), init);
  } catch (err) {
    if (r.signal?.aborted) throw err;
    throw new Refused("unreachable", "The server is not responding.", "Check that it is running. The web UI reconnects automatically.");
  }
  if (!response.ok) {
    const told = await response.json().catch(() => undefined);
    const message = told?.error?.message ?? told?.message; // The schema registry has the second form.
    throw new Refused(told?.error?.code ?? "internal", message ?? `The server returned HTTP status ${response.status}.`, told?.error?.hint);
  }
  return response;
}

export async function ask<T>(method: "GET" | "POST" | "PUT" | "DELETE", path: string, r: Request = {}): Promise<T> {
  return (await send(method, path, r)).json();
}

/** exactly reads JSON and returns integers that are too large for JavaScript as strings. */
export async function exactly<T>(path: string, query: Query): Promise<T> {
  const text = await (await send("GET", path, { query })).text();
  return JSON.parse(text, ((_: string, v: unknown, at?: { source?: string }) =>
    typeof v === "number" && Number.isInteger(v) && !Number.isSafeInteger(v) ? (at?.source ?? v) : v) as (key: string, value: unknown) => unknown);
}

export const get = <T>(path: string, query?: Query, signal?: AbortSignal) => ask<T>("GET", path, { query, signal });

/** follow calls each with the values of a stream, until the stream ends or the request is aborted. */
export async function follow<T>(method: "GET" | "POST", path: string, r: Request, each: (values: T[]) => void): Promise<void> {
  const response = await send(method, path, r);
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;
    const lines = (rest + value).split("\n");
    rest = lines.pop()!;
    const values = lines.filter(Boolean).map((l) => JSON.parse(l));
    const failed = values.find((v) => v.error?.code);
    if (failed) throw new Refused(failed.error.code, failed.error.message, failed.error.hint);
    if (values.length) each(values);
  }
}

/** The number of items that the UI reads from a list. */
export const mostItems = 5000;

/** all reads the pages of a list, up to the number of items that the UI can show. */
export async function all<T>(path: string, signal?: AbortSignal, most = mostItems): Promise<T[]> {
  const items: T[] = [];
  let cursor: string | undefined;
  do {
    const page: { items: T[]; next?: string } = await get(path, { limit: 1000, cursor }, signal);
    items.push(...page.items);
    cursor = page.next;
  } while (cursor && items.length < most);
  return items;
}

/** The statuses of jobs that have ended. */
export const ended: string[] = ["finished", "stopped", "cancelled", "failed"];

export const stream = (name: string, rest = "") => `/v1/streams/${encodeURIComponent(name)}${rest}`;
export const job = (name: string, rest = "") => `/v1/jobs/${encodeURIComponent(name)}${rest}`;

/** describeStream also succeeds while some partitions are offline. A leader of release 0.3.0 lacks the parameter for that. */
export const describeStream = (name: string, signal: AbortSignal): Promise<Stream> =>
  get<Stream>(stream(name), { partial: "true" }, signal).catch((err: Refused) => (err.code === "invalid" ? get<Stream>(stream(name), {}, signal) : Promise.reject(err)));
