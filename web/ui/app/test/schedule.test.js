// Tests of schedules and ended jobs in Chromium. See internal/test/system/browser, which starts the cluster.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { accessible, enter, launch, visit } from "./chromium.js";

const { OPERATOR, DATED } = process.env;

let browser, page;
const wrong = [];

before(async () => {
  browser = await launch();
  page = await enter(browser, OPERATOR, wrong);
});
after(() => browser?.close());

const button = (name) => page.getByRole("button", { name, exact: true });

test("schedule a program, and run it now", async () => {
  await visit(page, "Schedules");
  await page.getByRole("link", { name: "Schedule a program" }).click();
  await page.getByLabel("Program").setInputFiles(DATED);
  await page.getByLabel("Job name").fill("nightly");
  await page.getByLabel("Parallelism").fill("1");
  await page.getByLabel("Cron schedule").fill("30 2 29 2 *");
  await page.getByLabel("Time zone").fill("Europe/Berlin");
  await button("Preview").click();
  await page.getByText(/29 Feb 20\d\d.*02:30:00/).first().waitFor();
  await button("Submit").click();
  await page.getByText("The job has not run yet.").waitFor();
  await button("Pause").click();
  await button("Resume").waitFor();
  await button("Run now").click();
  await page.getByRole("row", { name: /finished .* 3 3 started manually/ }).waitFor();
  await accessible(page, "schedule");
});

test("an ended job shows its graph, counts and duration, and can be deleted", async () => {
  await page.getByRole("region", { name: "Run history" }).getByRole("link").click();
  await page.getByRole("row", { name: "print 1 3 0" }).waitFor();
  await page.locator(".chain").getByRole("button", { name: "lines" }).waitFor();
  await page.getByText("Duration", { exact: true }).waitFor();
  await accessible(page, "ended job");
  await button("Delete").click();
  await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await page.getByRole("heading", { name: "Jobs" }).waitFor();
  assert.equal(await page.evaluate(() => fetch("/v1/jobs/nightly").then((r) => r.status)), 404);
});

test("delete the schedule", async () => {
  await visit(page, "Schedules");
  await page.getByRole("link", { name: "nightly" }).click();
  await button("Delete").click();
  await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await page.getByText("There are no schedules yet.").waitFor();
});
