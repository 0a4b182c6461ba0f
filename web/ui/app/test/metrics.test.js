// Tests of the backlog, record counts, counters and CDC progress of a real job. See internal/test/system/browser/metrics_test.go.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { accessible, enter, launch, shot } from "./chromium.js";

// The link works once, so the tests share the job's page.
let browser, page;
before(async () => {
  browser = await launch();
  page = await enter(browser, process.env.HUNG, []);
  await page.getByRole("row", { name: /^hung.* 1,500 records/ }).getByRole("link").click();
});
after(() => browser.close());

test("a hung job shows its backlog, late and bad records, and counters", async () => {
  const totals = page.getByRole("region", { name: "Backlog, late and bad records" });
  for (const text of ["queue: 1,500 records", "count: 3", "parse: 2"]) await totals.getByText(text, { exact: true }).waitFor();
  assert.deepEqual(await page.getByRole("region", { name: "Counters" }).locator("dt, dd").allTextContents(), ["parsed", "7"]);
  await accessible(page, "totals");
  await page.getByRole("button", { name: "Table" }).click();
  const table = page.getByRole("region", { name: "Operators" });
  await table.getByRole("columnheader", { name: "Backlog" }).waitFor();
  const titles = await table.locator("thead th").allTextContents();
  const cell = (operator, title) => table.getByRole("row", { name: new RegExp(`^${operator}`) }).locator("td").nth(titles.indexOf(title)).textContent();
  assert.deepEqual([await cell("queue", "Backlog"), await cell("count", "Late"), await cell("parse", "Bad")], ["1,500 records", "3", "2"]);
  await shot(page, "totals");
});

test("each CDC source has a card with its lag, retained WAL, tables and snapshot progress", async () => {
  const card = (name) => page.getByRole("region", { name: `Change data capture: ${name}` });
  const facts = async (name) => (await card(name).waitFor(), card(name).locator("dt, dd").allTextContents());
  assert.deepEqual(await facts("shop"), ["Replication lag", "42 s", "Retained WAL", "3.0 GB", "Tables", "20", "Snapshot of 3 tables", "25 %, 2,500 of about 10K rows"]);
  assert.equal(await card("shop").getByRole("progressbar").evaluate((bar) => bar.position), 0.25);
  assert.match(await card("shop").getByRole("alert").textContent(), /^2 tables are blocked/);
  assert.deepEqual(await facts("crm"), ["Replication lag", "0 s", "Tables", "1"]);
  assert.equal(await card("crm").getByRole("alert").count(), 0);
  // Without an estimate, the progress bar is indeterminate.
  assert.deepEqual((await facts("erp")).slice(-2), ["Snapshot of 1 table", "700 rows read"]);
  assert.equal(await card("erp").getByRole("progressbar").evaluate((bar) => bar.position), -1);
  assert.equal(await card("queue").count(), 0);
  await accessible(page, "CDC sources");
});
