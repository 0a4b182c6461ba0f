import { useState } from "preact/hooks";
import { ask, get, Refused, type Schemas } from "./api";
import { Notice } from "./parts";
import { go, to } from "./place";
import { dateIn } from "./schedules";

/** Preview is the result of a dry run, and the request that carries it out. */
interface Preview {
  title: string;
  notes: string[];
  submit: () => Promise<void>;
}

async function previewJob(job: Schemas["JobSpec"]): Promise<Preview> {
  const s = await ask<Schemas["Submitted"]>("POST", "/v1/jobs", { query: { dry_run: true }, body: job });
  return {
    title: `Submitting creates version ${s.version}:`,
    notes: s.notes ?? [],
    submit: () => ask("POST", "/v1/jobs", { query: { request: crypto.randomUUID() }, body: job }).then(() => go(to("jobs", job.name))),
  };
}

async function previewSchedule(body: Schemas["ScheduleSpec"]): Promise<Preview> {
  const s = await ask<Schemas["Scheduled"]>("POST", "/v1/schedules", { query: { dry_run: true }, body });
  return {
    title: "Submitting schedules the job:",
    notes: [...(s.notes ?? []), ...s.next.map((t) => `runs on ${dateIn(t, body.time_zone)}`)],
    submit: () => ask("POST", "/v1/schedules", { body }).then(() => go(to("schedules", body.job.name))),
  };
}

async function hashOf(program: File): Promise<string> {
  const sum = new Uint8Array(await crypto.subtle.digest("SHA-256", await program.arrayBuffer()));
  return "sha256:" + Array.from(sum, (b) => b.toString(16).padStart(2, "0")).join("");
}

/** words splits arguments at spaces outside quotes. */
const words = (text: string) => (text.match(/"[^"]*"|'[^']*'|\S+/g) ?? []).map((w) => w.replace(/^(["'])(.*)\1$/, "$2"));

export function Submit() {
  const [preview, say] = useState<Preview>();
  const [error, fail] = useState<Refused>();
  const [doing, work] = useState("");
  const guarded = async (what: string, f: () => Promise<void>) => {
    work(what);
    fail(undefined);
    try {
      await f();
    } catch (err) {
      fail(err instanceof Refused ? err : new Refused("invalid", String(err)));
    }
    work("");
  };
  const ready = (e: SubmitEvent) => {
    e.preventDefault();
    const form = new FormData(e.target as HTMLFormElement);
    const text = (name: string) => String(form.get(name) ?? "").trim();
    const program = form.get("program") as File;
    guarded("Uploading the program …", async () => {
      const hash = await hashOf(program);
      const have = await get(`/v1/artifacts/${hash}`).catch((err) => (err.code === "not_found" ? undefined : Promise.reject(err)));
      if (!have) await ask("PUT", `/v1/artifacts/${hash}`, { body: program });
      const wanted = { name: text("name"), artifact: hash, args: words(text("args")), parallelism: Number(text("parallelism")), state: text("state") || undefined };
      say(await (text("cron") ? previewSchedule({ cron: text("cron"), time_zone: text("zone") || undefined, job: wanted }) : previewJob(wanted)));
    });
  };
  return (
    <>
      <h1>Submit a program</h1>
      <p>
        Upload a binary built for the agents’ platform, for example with <code>CGO_ENABLED=0 GOOS=linux go build</code>. The command <code>weir submit</code> is equivalent.
      </p>
      <form class="card" onSubmit={ready} onInput={() => say(undefined)}>
        <label>
          Program <input name="program" type="file" required />
        </label>
        <label>
          Job name <input name="name" required pattern="[A-Za-z0-9][A-Za-z0-9._\-]*" title="letters, digits, dots, dashes and underscores" />
        </label>
        <label>
          Arguments <input name="args" placeholder="--input /data/clicks" />
        </label>
        <label>
          Parallelism <input name="parallelism" type="number" min="1" value="2" required />
        </label>
        <label>
          Checkpoint location <input name="state" placeholder="s3://bucket/weir" />
        </label>
        <label>
          Cron schedule (default: run once, now) <input name="cron" placeholder="30 2 * * *" />
        </label>
        <label>
          Time zone of the schedule <input name="zone" placeholder="UTC" />
        </label>
        {error && <Notice error={error} />}
        {preview ? (
          <>
            <p role="status">{preview.title}</p>
            <ul>{preview.notes.map((n) => <li key={n}>{n}</li>)}</ul>
            <button type="button" class="main" disabled={!!doing} onClick={() => guarded("Submitting …", preview.submit)}>
              {doing || "Submit"}
            </button>
          </>
        ) : (
          <button class="main" disabled={!!doing}>
            {doing || "Preview"}
          </button>
        )}
      </form>
    </>
  );
}
