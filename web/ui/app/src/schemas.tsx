import { diffArrays } from "diff";
import { useMemo } from "preact/hooks";
import { get, mostItems } from "./api";
import { toSubject, useStreams } from "./cluster";
import { Empty } from "./connect";
import { counted, exact } from "./format";
import { useLive } from "./hooks";
import { Coloured, indented } from "./json";
import { collator, List } from "./list";
import { Copy, Facts, Notice, Pending, Title } from "./parts";
import { choose, to, usePlace } from "./place";

/** Version is a version of a subject, in the API of Confluent's schema registry. */
interface Version {
  subject: string;
  version: number;
  id: number;
  schemaType?: string;
  schema: string;
  references?: { name: string; subject: string; version: number }[];
}

const registry = (...path: (string | number)[]) => `/schema-registry/${path.map(encodeURIComponent).join("/")}`;

export const typeName = (type = "AVRO") => ({ AVRO: "Avro", PROTOBUF: "Protobuf", JSON: "JSON Schema" })[type] ?? type;

/** useSubjects lists the subjects whose names have a prefix. */
export const useSubjects = (subjectPrefix: string) =>
  useLive<string[]>((_, signal) => get(registry("subjects"), { subjectPrefix, limit: mostItems }, signal), 10_000, [subjectPrefix]);

/** latestVersions reads small pages, because the registry sends the text of each schema. */
async function latestVersions(signal: AbortSignal): Promise<Version[]> {
  const limit = 100;
  const all: Version[] = [];
  for (let offset = 0; offset === all.length && offset < mostItems; offset += limit) {
    const page = await get<Version[]>(registry("schemas"), { latestOnly: true, offset, limit }, signal);
    all.push(...page.map((v) => ({ ...v, schema: "" })));
  }
  return all.sort((a, b) => collator.compare(a.subject, b.subject));
}

/** useStreamLink returns a function that links the stream of a subject, if that stream exists. */
function useStreamLink() {
  const names = new Set(useStreams().value?.map((s) => s.name));
  return (subject: string) => {
    const name = /^(.*)-(key|value)$/.exec(subject)?.[1] ?? "";
    return names.has(name) ? <a href={to("streams", name)}>{name}</a> : undefined;
  };
}

/** Subjects lists the subjects of the schema registry. */
export function Subjects() {
  const { value, error } = useLive<Version[]>((_, signal) => latestVersions(signal), 15_000, []);
  const streamLink = useStreamLink();
  return (
    <>
      <h1>Schemas</h1>
      {error && <Notice error={error} />}
      {value?.length === 0 && (
        <Empty title="There are no schemas yet." clients={["registry", "kafka"]}>
          A producer with an Avro, Protobuf or JSON Schema serializer registers its schema here. Set its <code>schema.registry.url</code> to this address.
        </Empty>
      )}
      {!!value?.length && (
        <List
          label="Subjects"
          items={value}
          id={(v) => v.subject}
          columns={[
            { title: "Subject", value: (v) => v.subject, cell: (v) => <a href={toSubject(v.subject)}>{v.subject}</a> },
            { title: "Type", value: (v) => typeName(v.schemaType) },
            { title: "Stream", cell: (v) => streamLink(v.subject), rest: true },
            { title: "Version", value: (v) => v.version, number: true },
            { title: "Schema ID", value: (v) => v.id, cell: (v) => String(v.id), number: true, rest: true },
          ]}
        />
      )}
      {value?.length === mostItems && <p class="empty">These are the first {exact.format(mostItems)} subjects.</p>}
    </>
  );
}

const useVersion = (subject: string, version: number) =>
  useLive<Version | undefined>(async (_, signal) => (version ? get(registry("subjects", subject, "versions", version), {}, signal) : undefined), 60_000, [subject, version]);

/** SubjectPage shows a version of a subject, and how it differs from another: by default, from the one before. */
export function SubjectPage({ name }: { name: string }) {
  const { query } = usePlace();
  const streamLink = useStreamLink();
  const versions = useLive<number[]>((_, signal) => get(registry("subjects", name, "versions"), {}, signal), 5000, [name]);
  const config = useLive<{ compatibilityLevel: string }>((_, signal) => get(registry("config", name), { defaultToGlobal: true }, signal), 30_000, [name]);
  const numbers = [...(versions.value ?? [])].reverse();
  const number = Number(query.get("version") ?? numbers[0] ?? 0);
  const baseNumber = Number(query.get("base") ?? numbers.find((n) => n < number) ?? 0);
  const shown = useVersion(name, number);
  const base = useVersion(name, baseNumber);
  const v = shown.value;
  const error = versions.error ?? shown.error ?? base.error;
  const references = v?.references?.map((r) => <div key={r.name}><a href={`${toSubject(r.subject)}&version=${r.version}`}>{r.name}</a></div>);
  return (
    <>
      <Title list="schemas" href={to("schemas")} name={name} />
      <section class="card">
        <Facts
          of={[
            ["Type", v && typeName(v.schemaType)],
            ["Versions", numbers.length],
            ["Schema ID", v?.id],
            ["Compatibility", config.value?.compatibilityLevel],
            ["Stream", streamLink(name)],
            ["References", references],
          ]}
        />
      </section>
      <div class="list">
        <div class="toolbar">
          <label class="inline">
            Show
            <select value={number} onChange={(e) => (choose("base", ""), choose("version", e.currentTarget.value))}>
              {numbers.map((n, i) => <option key={n} value={n}>version {n}{i ? "" : " (latest)"}</option>)}
            </select>
          </label>
          <label class="inline">
            Compare with
            <select value={baseNumber} onChange={(e) => choose("base", e.currentTarget.value)}>
              <option value={0}>nothing</option>
              {numbers.map((n) => n !== number && <option key={n} value={n}>version {n}</option>)}
            </select>
          </label>
          <div class="actions">{v && <Copy text={v.schema} what="schema" />}</div>
        </div>
        {v && !error && (base.value || !baseNumber) ? <Difference of={v} base={base.value} /> : <Pending error={error} />}
      </div>
    </>
  );
}

/** laidOut puts each innermost object of a JSON schema, such as a field, on one line. */
const laidOut = (v: Version) =>
  v.schemaType === "PROTOBUF" ? v.schema : indented(v.schema).replace(/(?<=\s)\{\n[^{}]{1,200}\n *\}/g, (object) => object.replace(/\n */g, " "));

const linesOf = (v: Version) =>
  [...(v.references ?? []).map((r) => `// ${r.name} is version ${r.version} of ${r.subject}`), ...laidOut(v).trimEnd().split("\n")];

function Difference({ of, base }: { of: Version; base?: Version }) {
  // A line does not change by getting a comma before a new line.
  const comparator = (a: string, b: string) => a === b || a === `${b},` || b === `${a},`;
  const changes = useMemo(() => diffArrays(linesOf(base ?? of), linesOf(of), { comparator, timeout: 2000 }), [of, base]);
  if (!changes) return <p class="empty">These versions differ too much to be compared.</p>;
  const lines = (side: "added" | "removed") => changes.reduce((n, c) => n + (c[side] ? c.count : 0), 0);
  return (
    <>
      {base && <p class="reason">Compared with version {base.version}: {counted(lines("added"), "line")} added, {lines("removed")} removed.</p>}
      <pre class="difference" role="region" aria-label="Schema text">
        {changes.map((c, i) => {
          const Tag = c.added ? "ins" : c.removed ? "del" : "span";
          const sign = c.added ? "+ " : c.removed ? "− " : "  ";
          return <Tag key={i}><Coloured text={c.value.map((line) => sign + line).join("\n")} /></Tag>;
        })}
      </pre>
    </>
  );
}
