// Tests of the web UI's SQL editor in Chromium. See internal/test/system/browser, which starts the cluster.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { accessible, enter, except, launch, visit, write } from "./chromium.js";

const { ANALYST, VISITOR, STATE } = process.env;

let browser, page;
const wrong = [];

before(async () => {
  browser = await launch();
  page = await enter(browser, ANALYST, wrong);
  await visit(page, "SQL");
});
after(() => browser?.close());

async function run(text) {
  await write(page, text);
  await page.getByRole("button", { name: "Run" }).click();
}

const cells = () => page.getByLabel("Result").getByRole("cell").allTextContents();

test("the first text follows its stream", async () => {
  await page.getByRole("button", { name: "Run" }).click();
  await page.getByText("5 rows; streaming").waitFor();
  const first = await page.getByLabel("Result").textContent();
  await page.waitForFunction((first) => document.querySelector('[aria-label="Result"]').textContent !== first, first);
  await accessible(page, "a result");
  await page.getByRole("button", { name: "Stop" }).click();
  await page.getByText("5 rows; stopped").waitFor();
});

test("files have their columns at the side, and their text stays text", async () => {
  mkdirSync(STATE, { recursive: true });
  writeFileSync(`${STATE}/pages.csv`, "page,Seen By\n<img src=x>,2\n/a,1\n");
  await run(`SELECT * FROM '${STATE}/pages.csv' ORDER BY `);
  await page.getByRole("alert").waitFor();
  await run(`SELECT * FROM '${STATE}/pages.csv' ORDER BY 2`);
  await page.getByText("2 rows", { exact: true }).waitFor();
  assert.deepEqual(await cells(), ["/a", "1", "<img src=x>", "2"]);
  await write(page, "SELECT ");
  await page.getByLabel("Tables").getByRole("button", { name: "Seen By bigint" }).click();
  assert.equal(await page.getByLabel("Query").textContent(), 'SELECT "Seen By"');
});

test("NULL differs from 'NULL', and control characters do not reorder text", async () => {
  await run("SELECT CAST(NULL AS text), 'NULL', 'a\u202ebc'");
  await page.getByText("1 row", { exact: true }).waitFor();
  assert.deepEqual(await cells(), ["NULL", "'NULL'", "a\\u202ebc"]);
  assert.deepEqual(await page.getByLabel("Result").getByRole("cell").evaluateAll((all) => all.map((c) => !!c.querySelector(".null"))), [true, false, false]);
});

test("a mistake is chosen in the text", async () => {
  await run("SELECT 1,\n  '𝄞', pgae FROM (VALUES (1)) t (page)");
  await page.getByRole("alert").getByText("line 2, column 8").waitFor();
  assert.equal(await page.getByLabel("Query").evaluate((e) => e.getRootNode().getSelection().toString()), "pgae");
});

test("a query becomes a job", async () => {
  await run(`CREATE TABLE ticks (n integer) WITH (connector = 'datagen', 'rows-per-second' = '10');
    CREATE TABLE nowhere (n integer) WITH (connector = 'blackhole');
    SELECT n FROM ticks`);
  await page.getByLabel("Sink table").selectOption("nowhere");
  await page.getByLabel("Checkpoint location").fill(STATE);
  await accessible(page, "making a job");
  await page.getByRole("button", { name: "Submit as job" }).click();
  await page.getByRole("heading", { name: "insert-into-nowhere" }).waitFor();
  await page.locator(".status.running").first().waitFor();

  // The same name again needs a confirmation.
  const version = () => page.evaluate(() => fetch("/v1/jobs/insert-into-nowhere").then((r) => r.json()).then((j) => j.spec.version));
  await page.goBack();
  await page.getByRole("button", { name: "Run", exact: true }).click();
  await page.getByLabel("Sink table").selectOption("nowhere");
  await page.getByRole("button", { name: "Submit as job" }).click();
  await page.getByText("A job with this name exists and is running").waitFor();
  await accessible(page, "replacing a job");
  assert.equal(await version(), 1);
  await page.getByRole("button", { name: "Replace", exact: true }).click();
  await page.getByRole("heading", { name: "insert-into-nowhere", exact: true }).waitFor();
  assert.equal(await version(), 2);
  assert.deepEqual(except(wrong, 503), []); // while a job starts, it can't say what it does
});

test("who may not submit may not run SQL", async () => {
  const visitor = await enter(browser, VISITOR, []);
  await visitor.getByRole("link", { name: "Agents", exact: true }).waitFor();
  assert.equal(await visitor.getByRole("link", { name: "SQL" }).count(), 0);
  const ask = () => fetch("/v1/sql", { method: "POST", headers: { "Content-Type": "application/json" }, body: '{"text":"SELECT 1"}' }).then((r) => r.status);
  assert.equal(await visitor.evaluate(ask), 403);
});
