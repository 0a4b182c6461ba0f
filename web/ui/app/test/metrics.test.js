// Tests of the backlog, record counts and counters of a real job. See internal/systemtest/browser/metrics_test.go.
import assert from "node:assert/strict";
import { test } from "node:test";
import { accessible, enter, launch, shot } from "./chromium.js";

test("a hung job shows its backlog, late and bad records, and counters", async (t) => {
  const browser = await launch();
  t.after(() => browser.close());
  const page = await enter(browser, process.env.HUNG, []);
  await page.getByRole("row", { name: /^hung.* 1,500 records/ }).getByRole("link").click();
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
