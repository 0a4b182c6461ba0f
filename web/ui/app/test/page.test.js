// Tests of the web UI in Chromium. See internal/test/system/browser, which starts the cluster.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { accessible, cost, enter, except, launch, shot, visit } from "./chromium.js";

const { ADMIN, DATA, READER, SHOP, STATE } = process.env;

let browser, admin, reader;
const wrong = [];

before(async () => {
  browser = await launch();
  admin = await enter(browser, ADMIN, wrong);
  reader = await enter(browser, READER, wrong);
});
after(() => browser?.close());

/** asked is the status of a request that the page's user sends by hand. */
const asked = (page, method, path) => page.evaluate(([method, path]) => fetch(path, { method }).then((r) => r.status), [method, path]);

test("it is small, and soon there", async (t) => {
  await admin.getByText("Everything is healthy").waitFor();
  const { requests, bytes, work } = await cost(admin);
  t.diagnostic(`${requests} requests, ${bytes} bytes, ${work.toFixed(2)} s of work`);
  assert.ok(bytes < 300_000, `${bytes} bytes`);
  assert.ok(requests <= 13, `${requests} requests`); // The start page reads six lists.
  // Milliseconds where nothing else runs.
  assert.ok(work < 5, `the browser has worked for ${work} s`);
});

test("a link lets in one browser", async () => {
  const other = await enter(browser, ADMIN, wrong);
  await other.getByText("This link has been used").waitFor();
  await other.goto(new URL("/ui/", ADMIN).href);
  await other.getByLabel("Token").waitFor();
  await other.context().close();
  wrong.length = 0; // the refusals
});

async function submit(name, args) {
  await visit(admin, "Jobs");
  await admin.getByRole("link", { name: "Submit a program" }).click();
  await admin.getByLabel("Program").setInputFiles(SHOP);
  await admin.getByLabel("Job name").fill(name);
  await admin.getByLabel("Arguments").fill(args);
  await admin.getByLabel("Parallelism").fill("1");
  await admin.getByLabel("Checkpoint location").fill(STATE);
  await admin.getByRole("button", { name: "Preview" }).click();
  await admin.getByText("Submitting creates version").waitFor();
}

test("a job that can't go on comes first, and says why", async () => {
  await submit("broken", "--broken 500 --restart 1/1m");
  await accessible(admin, "submit");
  await admin.getByRole("button", { name: "Submit" }).click();
  await admin.locator(".status.failed").waitFor();
  await admin.getByText("there is no such card").first().waitFor();
  await admin.getByLabel("Log around the failure").getByText("there is no such card").first().waitFor();
  await accessible(admin, "failure");
  await admin.getByRole("button", { name: "Resubmit" }).click();
  await admin.getByRole("button", { name: "Preview" }).click();
  await admin.getByText(/replaces version 1, which is failed/).waitFor();
  await admin.getByRole("button", { name: "Close" }).click();
});

test("submit a program", async () => {
  await submit("shop", `--slow 1ms --align-timeout 200ms --since ${Math.floor(Date.now() / 1000)}`);
  await admin.getByRole("button", { name: "Submit" }).click();
  await admin.locator(".status.running").waitFor();
});

test("see which operator the others wait for", async () => {
  await admin.getByRole("region", { name: "Dataflow" }).getByText(/^Bottleneck: check\./).waitFor();
  await admin.locator(".chain.slow").getByRole("button", { name: "check" }).press("Enter");
  await admin.getByRole("heading", { name: "check" }).waitFor();
  await admin.getByRole("region", { name: "The last hour" }).waitFor();
  await accessible(admin, "dataflow");
  await admin.getByRole("button", { name: "Table" }).click();
  await admin.getByRole("row", { name: /check bottleneck/ }).waitFor();
  await accessible(admin, "table");
  await admin.reload(); // the address knows what was chosen
  await admin.getByRole("row", { name: /check bottleneck/ }).waitFor();
  await admin.getByRole("button", { name: "Graph", exact: true }).click();
});

test("hear what is wrong, and what to do", async () => {
  await admin.getByText(/Bottleneck: check\. The job is falling behind/).waitFor();
  await admin.getByText(/Increase the job's parallelism/).waitFor();
  await shot(admin, "page");
  await visit(admin, "Jobs");
  await admin.getByText(/The job is falling behind/).waitFor();
  const rows = await admin.locator("tbody tr td:first-child a").allTextContents();
  assert.deepEqual(rows, ["broken", "shop"]);
  await accessible(admin, "jobs");
  await shot(admin, "jobs");
  await admin.getByRole("link", { name: "shop" }).click();
});

test("look at records on their way", async () => {
  const page = await enter(browser, DATA, wrong);
  await visit(page, "Jobs");
  await page.getByRole("link", { name: "shop" }).click();
  await page.getByRole("button", { name: /^orders/ }).click();
  await page.getByRole("button", { name: "to paid orders" }).click();
  const records = page.getByRole("region", { name: "Records" });
  await records.getByRole("cell", { name: /^<i>customer<\/i> \d/ }).first().waitFor(); // text of a user's, as text
  assert.equal(await records.locator("i").count(), 0);
  await records.getByRole("columnheader", { name: "Cents" }).waitFor();
  await accessible(page, "records");
  await shot(page, "records");
  assert.equal(await page.getByRole("button", { name: "Cancel" }).count(), 0);
  assert.equal(await asked(page, "POST", "/v1/jobs/shop/cancel"), 403);
  wrong.length = 0;
  await page.context().close();
});

test("a reader sees what it does, no records, and can change nothing", async () => {
  await visit(reader, "Jobs");
  await reader.getByRole("link", { name: "shop" }).click();
  await reader.getByRole("button", { name: /^check/ }).first().click();
  await reader.getByRole("heading", { name: "check" }).waitFor();
  for (const name of ["Cancel", "to paid orders", "Flame graph"]) assert.equal(await reader.getByRole("button", { name }).count(), 0, name);
  assert.equal(await asked(reader, "POST", "/v1/jobs/shop/cancel"), 403);
  assert.equal(await asked(reader, "GET", "/v1/jobs/shop/sample?edge=x"), 403);
  wrong.length = 0;
});

test("a process is killed, and the job goes on", async () => {
  await admin.getByText(/^#([2-9]|\d\d+)$/).waitFor();
  const job = await admin.evaluate(() => fetch("/v1/jobs/shop").then((r) => r.json()));
  const worker = job.allocs.findLast((a) => a.status.state === "running");
  process.kill(worker.status.pid, "SIGKILL");
  await admin.getByRole("tab", { name: "Events" }).click();
  await admin.getByText(/killed by SIGKILL/).first().waitFor();
  await admin.getByRole("button", { name: "Log at that time" }).first().click();
  await admin.getByLabel("Log around the failure").getByText(/level=/).first().waitFor();
  await accessible(admin, "events");
  await admin.getByRole("tab", { name: "Dataflow" }).click();
  await admin.locator(".status.running").waitFor();
  await admin.getByRole("button", { name: /^check [1-9]/ }).waitFor(); // it has records again
});

test("rescale, save and stop", async () => {
  await admin.getByRole("button", { name: "Rescale" }).click();
  await admin.getByLabel("Parallelism").fill("2");
  await admin.getByRole("button", { name: "Preview" }).click();
  await admin.getByText("from 1 to 2 slots").waitFor();
  await accessible(admin, "a question");
  await admin.getByRole("dialog").getByRole("button", { name: "Rescale" }).click();
  await admin.getByText("× 2").first().waitFor();
  await admin.locator(".status.running").waitFor();
  await admin.getByRole("button", { name: "Savepoint", exact: true }).click();
  await admin.getByRole("dialog").getByRole("button", { name: "Savepoint" }).click();
  await admin.getByRole("status").getByText(/savepoints/).waitFor();
  await admin.getByRole("tab", { name: "Checkpoints" }).click();
  await admin.getByRole("cell", { name: "savepoint", exact: true }).waitFor();
  await admin.getByRole("region", { name: "Retained checkpoints" }).locator("button[aria-expanded]").first().click();
  await admin.getByText(/reconciled at this checkpoint/).waitFor();
  await accessible(admin, "checkpoints");
  assert.deepEqual(except(wrong, 503), []);
  await admin.getByRole("button", { name: "Stop", exact: true }).click();
  await admin.getByRole("dialog").getByRole("button", { name: "Stop" }).click();
  await admin.locator(".status.stopped").first().waitFor();
  await visit(admin, "Audit");
  await admin.getByLabel("Search entries").fill("rescale");
  await admin.getByRole("cell", { name: "rescaleJob" }).first().waitFor();
  await accessible(admin, "audit");
});

test("nothing went wrong in the page", () => {
  // A job answers 503 while it restarts. Once it has stopped, it answers 409 on the routes of running jobs, which a page polls until
  // it sees the new status.
  assert.deepEqual(except(except(wrong, 503), 409, /\/v1\/jobs\/shop\/(checkpoints\/history|subtasks)/), []);
});
