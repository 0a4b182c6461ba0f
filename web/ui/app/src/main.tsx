import { render } from "preact";
import { useEffect } from "preact/hooks";
import { Agents } from "./agents";
import { get, type Caller } from "./api";
import { Audit } from "./audit";
import { GroupPage } from "./groups";
import { useLive } from "./hooks";
import { JobPage } from "./job";
import { Jobs } from "./jobs";
import { Login } from "./login";
import { Me } from "./me";
import { Notice } from "./parts";
import { catchLinks, to, usePlace } from "./place";
import { SchedulePage, Schedules } from "./schedules";
import { SQL } from "./sql";
import { StreamPage, Streams } from "./streams";
import { Submit } from "./submit";
import { Views } from "./views";
import "./style.css";
import "./visible";

function App() {
  const { path, query } = usePlace();
  const group = query.get("group");
  const me = useLive<Caller>((_, signal) => get("/v1/caller", {}, signal), 30_000, []);
  const first = path[0] ?? "";
  useEffect(() => {
    document.title = path[1] ? `${path[1]} · Weir` : "Weir";
  }, [path.join("/")]);
  if (me.error?.code === "unauthenticated") return <Login done={me.again} />;
  const tab = (name: string, title: string) => (
    <a href={to(...(name ? [name] : []))} aria-current={first === name || (name === "" && first === "jobs") ? "page" : undefined}>
      {title}
    </a>
  );
  return (
    <Me.Provider value={me.value}>
      <header class="top">
        <a href={to()} class="brand" aria-label="Weir, all jobs">
          <img src={new URL("./icon.svg", import.meta.url).href} alt="" width="24" height="24" /> Weir
        </a>
        <nav aria-label="Main">
          {tab("", "Jobs")}
          {tab("schedules", "Schedules")}
          {tab("streams", "Streams")}
          {me.value?.database && tab("views", "Views")}
          {["submit", "admin", ...(me.value?.database ? ["data"] : [])].includes(me.value?.role ?? "") && tab("sql", "SQL")}
          {tab("agents", "Agents")}
          {me.value?.role === "admin" && tab("audit", "Audit")}
        </nav>
        <span class="who">
          {me.value && `${me.value.name ? `${me.value.name} · ` : ""}${me.value.role} · ${me.value.version}`}
        </span>
      </header>
      <main>
        {me.error && <Notice error={me.error} />}
        {first === "" && <Jobs />}
        {first === "jobs" && path[1] && <JobPage name={path[1]} key={path[1]} />}
        {first === "schedules" && (path[1] ? <SchedulePage name={path[1]} key={path[1]} /> : <Schedules />)}
        {first === "streams" && (path[1] ? <StreamPage name={path[1]} key={path[1]} /> : group ? <GroupPage name={group} /> : <Streams />)}
        {first === "views" && <Views />}
        {first === "sql" && me.value && <SQL />}
        {first === "agents" && <Agents />}
        {first === "audit" && <Audit />}
        {first === "submit" && <Submit />}
      </main>
    </Me.Provider>
  );
}

catchLinks();
render(<App />, document.getElementById("app")!);
