// Tests of streams on three brokers in Chromium. See internal/test/system/browser, which serves them.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { accessible, enter, launch, visit } from "./chromium.js";

let browser, page;
const wrong = [];

before(async () => {
  browser = await launch();
  page = await enter(browser, process.env.BROKERS, wrong);
});
after(() => browser?.close());

const row = (table, name) => page.getByRole("region", { name: table, exact: true }).getByRole("row", { name });

test("the partitions show their leaders, and one is reassigned", async () => {
  await visit(page, "Streams");
  await page.getByText("These figures omit 1 offline partition.").waitFor();
  await page.getByRole("link", { name: "orders" }).click();
  await page.getByRole("tab", { name: "Partitions" }).click();
  await row("Partitions", /^1 broker-1 .*\/s/).waitFor();
  await row("Partitions", /This partition is offline/).waitFor();
  await page.getByRole("button", { name: "Reassign" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Partitions").fill("0");
  await dialog.getByLabel("New leader").selectOption("broker-1");
  await dialog.getByRole("button", { name: "Reassign" }).click();
  await dialog.waitFor({ state: "hidden" });
  await row("Partitions", /^0 broker-1 /).waitFor();
  await accessible(page, "partitions");
});

test("the brokers show their partitions, load and moves", async () => {
  await visit(page, "Streams");
  await page.getByRole("tab", { name: "Brokers" }).click();
  await row("Brokers", /^broker-1 ready 101 2 .*\/s/).waitFor();
  await row("Brokers", /^broker-2 unavailable /).waitFor();
  await row("Moves", /^orders 0 broker-0 broker-1 .* ms$/).waitFor();
  await accessible(page, "brokers");
  // The server has only stream storage, so it refuses the requests of the other pages.
  assert.deepEqual(wrong.filter((w) => !w.includes("status of ")), []);
});
