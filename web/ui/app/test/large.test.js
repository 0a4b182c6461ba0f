// A job of 120 operators and more than 1,000 tasks: it can be read, and does not make the page slow.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { accessible, cost, enter, except, launch, shot } from "./chromium.js";

const { CITY } = process.env;

let browser, page;
const wrong = [];

before(async () => {
  browser = await launch();
  page = await enter(browser, CITY, wrong);
});
after(() => browser?.close());

test("the graph is there as a whole, and can be read", async (t) => {
  const before = await cost(page);
  await page.getByRole("link", { name: /^city/ }).click();
  await page.locator(".edge text").nth(100).waitFor({ state: "attached" });
  const now = await cost(page);
  const took = (what) => (now[what] - before[what]).toFixed(2);
  t.diagnostic(`${took("work")} s of work to draw it: ${took("script")} s of scripts, ${took("layout")} s of layout`);
  assert.ok(now.work - before.work < 3, `the browser has worked for ${took("work")} s`);
  const tasks = await page.evaluate(() => fetch(location.pathname.replace("/ui/", "/v1/") + "/graph").then((r) => r.json()).then((g) => g.tasks));
  assert.ok(tasks > 1000, `${tasks} tasks`);
  const drawn = await page.evaluate(() => {
    const view = document.querySelector(".drawing .wide");
    const boxes = [...document.querySelectorAll(".chain > rect:first-child")].map((r) => r.getBoundingClientRect());
    const apart = (a, b) => a.right <= b.left || b.right <= a.left || a.bottom <= b.top || b.bottom <= a.top;
    return {
      boxes: boxes.length,
      beside: view.scrollWidth - view.clientWidth,
      over: boxes.filter((a, i) => boxes.slice(i + 1).some((b) => !apart(a, b))).length,
      letters: Math.min(...[...document.querySelectorAll(".operator .name")].map((n) => n.getBoundingClientRect().height)),
      cut: [...document.querySelectorAll(".operator")].filter((o) => o.querySelector(".name").getBoundingClientRect().right > o.querySelector("rect").getBoundingClientRect().right).length,
    };
  });
  assert.ok(drawn.boxes >= 100, `${drawn.boxes} boxes`);
  assert.ok(drawn.letters >= 11, `letters of ${drawn.letters} pixels`);
  assert.deepEqual([drawn.beside, drawn.over, drawn.cut], [0, 0, 0], "what is outside, on top of another, cut off");
  await accessible(page, "a large graph");
  await shot(page, "large");
});

test("an operator is found", async () => {
  await page.getByLabel("Find an operator").fill("oslo");
  assert.equal(await page.locator(".operator:not(.other)").count(), 7);
  await page.getByRole("button", { name: "Table" }).click();
  assert.equal(await page.locator("tbody tr").count(), 7);
  await page.getByLabel("Find an operator").fill("");
  await page.getByRole("button", { name: "In", exact: true }).click();
  const rates = await page.locator("tbody tr td:nth-child(3)").allTextContents();
  assert.ok(rates.length > 100 && parseFloat(rates[0]) >= parseFloat(rates.at(-1)), `${rates[0]} first, ${rates.at(-1)} last`);
  await accessible(page, "a large table");
});

test("it takes little to follow it", async (t) => {
  await page.getByRole("button", { name: "Graph" }).click();
  await page.locator(".chain").first().waitFor();
  const before = (await cost(page)).work;
  for (let i = 0; i < 3; i++) await page.waitForResponse((r) => r.url().endsWith("/stats"));
  const work = (await cost(page)).work - before;
  t.diagnostic(`${work.toFixed(2)} s of work for three updates in 6 s`);
  assert.ok(work < 2, `the browser has worked for ${work} s`);
  assert.deepEqual(except(wrong, 404), []); // a job in one process has no history
});
