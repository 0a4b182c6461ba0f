// Three slow jobs in Chromium: the web UI must name the operator that was made slow. See internal/test/system/browser, which
// starts the cluster and submits the jobs.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { accessible, enter, except, launch, shot, visit } from "./chromium.js";

const { LEDGERS } = process.env;

let browser, page;
const wrong = [];

before(async () => {
  browser = await launch();
  page = await enter(browser, LEDGERS, wrong, { viewport: { width: 1280, height: 1000 } });
});
after(() => browser?.close());

async function open(job) {
  await visit(page, "Jobs");
  await page.getByRole("link", { name: job }).click();
}

for (const operator of ["book", "validate", "enrich"]) {
  test(`the bottleneck is ${operator}`, async () => {
    await open(`slow-${operator}`);
    await page.getByLabel("Warnings").getByText(`Bottleneck: ${operator}.`).waitFor({ timeout: 120_000 });
    await page.locator(".operator.bottleneck").getByText(operator).waitFor();
    assert.equal(await page.locator(".operator.bottleneck").count(), 1);
    await page.getByRole("button", { name: "Show operator" }).click();
    await page.getByRole("heading", { name: operator, exact: true }).waitFor();
    const subtasks = page.getByRole("region", { name: "Subtasks" });
    await subtasks.waitFor();
    assert.deepEqual(await subtasks.locator("tbody td:first-child").allTextContents(), ["0", "1"]);
    await page.getByLabel("Throughput: legend").getByText(/^out/).waitFor();
    await shot(page, `slow-${operator}`);
  });
}

test("the flame graph shows the call that waits", async () => {
  await page.getByRole("button", { name: "Flame graph" }).click();
  const sleep = page.locator(".flame").getByRole("button", { name: "time.Sleep", exact: true });
  await page.getByRole("button", { name: "Off-CPU" }).click();
  await sleep.first().waitFor();
  // A chain reaches the operator by more than one call path.
  const width = await sleep.evaluateAll((all) => all.reduce((sum, e) => sum + e.getBoundingClientRect().width, 0));
  const whole = (await page.locator(".flame").boundingBox()).width;
  assert.ok(width > whole / 2, `time.Sleep has ${width} of ${whole} pixels: ${await page.locator(".flame").innerText()}`);
  await accessible(page, "a flame graph");
  await page.locator(".flame").evaluate((e) => e.scrollIntoView({ block: "end" }));
  await shot(page, "flame");
});

test("a backpressured edge has a sample, which can be filtered", async () => {
  await page.locator(".drawing").getByRole("button", { name: /^book/ }).click();
  await page.getByRole("button", { name: "from split" }).click();
  const accounts = page.getByRole("region", { name: "Records" }).getByRole("cell", { name: /^a\d+$/ });
  const first = await accounts.first().textContent();
  const all = await accounts.allTextContents();
  await page.getByLabel("Filter records").fill(`account=${first}`);
  await page.getByText(/\d+ matching/).waitFor();
  assert.deepEqual(await accounts.allTextContents(), all.filter((a) => a.includes(first)));
  await page.getByLabel("Filter records").fill("cents=a");
  await page.getByText("No sampled record matches the filter.").waitFor();
});

test("checkpoints show the time that barriers spend in queues", async () => {
  await page.getByRole("tab", { name: "Checkpoints" }).click();
  const history = page.getByRole("region", { name: "Checkpoint history" });
  await history.getByText(/^Waiting for .*book > enrich/).waitFor();
  const row = history.getByRole("row", { name: /completed/ }).first();
  const [duration, delay] = (await row.getByRole("cell").allTextContents()).slice(4, 6);
  assert.match(duration, /^[\d.]+ (s|min)$/);
  assert.match(delay, /^[\d.]+ (s|min)$/);
  await row.getByRole("button").click();
  await history.getByText(/^snapshot .* synchronous/).first().waitFor();
  await accessible(page, "the checkpoint history");
  await shot(page, "checkpoints");
  assert.deepEqual(except(wrong, 503), []);
});
