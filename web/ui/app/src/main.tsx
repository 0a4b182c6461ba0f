import { render } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Agents } from "./agents";
import { get, refusal, type Caller, type Schemas } from "./api";
import { Audit } from "./audit";
import { Endpoints } from "./cluster";
import { Empty } from "./connect";
import { GroupPage } from "./groups";
import { useLive } from "./hooks";
import { JobPage } from "./job";
import { Jobs } from "./jobs";
import { Lineage } from "./lineage";
import { Login } from "./login";
import { Me } from "./me";
import { Overview } from "./overview";
import { Notice } from "./parts";
import { catchLinks, to, usePlace, type Place } from "./place";
import { SchedulePage, Schedules } from "./schedules";
import { SubjectPage, Subjects } from "./schemas";
import { SQL } from "./sql";
import { StreamPage, Streams } from "./streams";
import { Submit } from "./submit";
import { Views } from "./views";
import "./style.css";
import "./visible";

interface Session {
  me: Caller;
  /** Absent for a job in a single process, and for a server of an earlier release. */
  endpoints?: Schemas["InspectEndpoints"];
}

async function readSession(_: unknown, signal: AbortSignal): Promise<Session> {
  const me = await get<Caller>("/v1/caller", {}, signal);
  try {
    return { me, endpoints: await get("/v1/endpoints", {}, signal) };
  } catch (err) {
    if (refusal(err).code !== "not_found") throw err;
    return { me };
  }
}

function Page({ section, place: { path, query } }: { section: string; place: Place }) {
  const name = path[1];
  const group = query.get("group");
  const subject = query.get("subject");
  switch (section) {
    case "":
      return <Overview />;
    case "streams":
      return name ? <StreamPage name={name} /> : group ? <GroupPage name={group} /> : <Streams />;
    case "schemas":
      return subject ? <SubjectPage name={subject} /> : <Subjects />;
    case "views":
      return <Views />;
    case "jobs":
      return name ? <JobPage name={name} /> : <Jobs />;
    case "schedules":
      return name ? <SchedulePage name={name} /> : <Schedules />;
    case "lineage":
      return <Lineage />;
    case "sql":
      return <SQL />;
    case "agents":
      return <Agents />;
    case "audit":
      return <Audit />;
    case "submit":
      return <Submit />;
  }
  return (
    <Empty title="There is no page at this address.">
      <a href={to()}>Go to the start page</a>
    </Empty>
  );
}

function App() {
  const place = usePlace();
  const session = useLive(readSession, 30_000, []);
  const { me, endpoints } = session.value ?? {};
  const [menu, showMenu] = useState(false);
  const main = useRef<HTMLElement>(null);
  const section = place.path[0] ?? (endpoints ? "" : "jobs");
  const name = place.path[1] ?? place.query.get("group") ?? place.query.get("subject");
  const page = JSON.stringify([place.path, name, place.query.get("object")]);
  const previous = useRef(page);
  useEffect(() => {
    document.title = name ? `${name} · Weir` : "Weir";
    // The keyboard continues at the top of a new page.
    if (previous.current !== page && !main.current?.contains(document.activeElement)) main.current?.focus({ preventScroll: true });
    previous.current = page;
  }, [page]);
  if (session.error?.code === "unauthenticated") return <Login done={session.again} />;
  const link = (target: string, title: string) => (
    <a href={to(target)} aria-current={section === target ? "page" : undefined}>
      {title}
    </a>
  );
  return (
    <Me.Provider value={me}>
      <header class="top">
        <button class="skip" onClick={() => main.current?.focus()}>
          Skip to the content
        </button>
        <a href={to()} class="brand">
          <img src={new URL("./icon.svg", import.meta.url).href} alt="" width="24" height="24" /> Weir
        </a>
        <button class="menu" aria-expanded={menu} onClick={() => showMenu(!menu)}>
          Menu
        </button>
        {me && (
          <nav aria-label="Main" onClick={() => showMenu(false)}>
            {endpoints && link("", "Overview")}
            {link("streams", "Streams")}
            {endpoints?.kafka && link("schemas", "Schemas")}
            {me.database && link("views", "Views")}
            {link("jobs", "Jobs")}
            {link("schedules", "Schedules")}
            {(endpoints?.kafka || endpoints?.postgres) && link("lineage", "Lineage")}
            {["submit", "admin", ...(me.database ? ["data"] : [])].includes(me.role) && link("sql", "SQL")}
            {link("agents", "Agents")}
            {me.role === "admin" && link("audit", "Audit")}
          </nav>
        )}
        <span class="who" title={me?.version}>{[...new Set([me?.name, me?.role, me?.version])].filter(Boolean).join(" · ")}</span>
      </header>
      <main ref={main} tabIndex={-1}>
        {session.error && <Notice error={session.error} />}
        <Endpoints.Provider value={endpoints ?? { http: "" }}>{me && <Page key={page} section={section} place={place} />}</Endpoints.Provider>
      </main>
    </Me.Provider>
  );
}

catchLinks();
render(<App />, document.getElementById("app")!);
