// What all tests of the page do with Chromium.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { chromium } from "playwright-core";

const { CHROMIUM, SCREENSHOTS, PATIENCE } = process.env;
const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const flags = ["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync"];

export const launch = () =>
  chromium.launch({ executablePath: CHROMIUM ?? "/usr/bin/chromium", args: process.getuid?.() === 0 ? [...flags, "--no-sandbox"] : flags });

const sessions = new WeakMap();

/** enter opens a link in a browser of its own, which notes in wrong what goes wrong. */
export async function enter(browser, link, wrong, options = {}) {
  const page = await (await browser.newContext({ viewport: { width: 1280, height: 860 }, ...options })).newPage();
  page.setDefaultTimeout(+(PATIENCE ?? 60) * 1000);
  page.on("pageerror", (e) => wrong.push(e.message));
  page.on("console", (m) => m.type() === "error" && wrong.push(`${m.text()} at ${m.location().url}`));
  const session = await page.context().newCDPSession(page);
  await session.send("Performance.enable", { timeDomain: "threadTicks" }); // the time of a processor, not of the clock
  sessions.set(page, session);
  await page.goto(link);
  return page;
}

/** visit opens a page through the main menu. */
export const visit = (page, name) => page.getByRole("navigation", { name: "Main" }).getByRole("link", { name, exact: true }).click();

/** write replaces the text of the SQL editor, as a person does. */
export async function write(page, text) {
  await page.getByLabel("Query").press("ControlOrMeta+a");
  await page.keyboard.insertText(text);
}

/** except returns the errors that are not responses with this HTTP status, or with this status from these routes. */
export const except = (wrong, status, routes = /./) => wrong.filter((w) => !(w.includes(`status of ${status} `) && routes.test(w)));

/** accessible wants that nothing serious stands in the way of people who use a keyboard or a screen reader. */
export async function accessible(page, where) {
  if (await page.evaluate(() => !window.axe)) await page.evaluate(`(() => { ${axe}; window.axe = axe || module.exports })()`);
  const { violations } = await page.evaluate(() => window.axe.run());
  const serious = violations.filter((v) => ["serious", "critical"].includes(v.impact));
  assert.deepEqual(serious.map((v) => `${v.id}: ${v.nodes[0].html}`), [], where);
}

/** shot takes a screenshot, without the empty space below a short page. */
export async function shot(page, name) {
  if (!SCREENSHOTS) return;
  const { width, height } = page.viewportSize();
  const used = await page.evaluate(() => Math.ceil(document.body.getBoundingClientRect().bottom));
  await page.screenshot({ path: `${SCREENSHOTS}/${name}.png`, clip: { x: 0, y: 0, width, height: Math.min(height, used) } });
}

/** cost is what the page has taken so far: bytes as they were sent, different requests, and seconds in which the browser worked for it. */
export async function cost(page) {
  const { metrics } = await sessions.get(page).send("Performance.getMetrics");
  const of = (name) => metrics.find((m) => m.name === name).value;
  const sent = await page.evaluate(() => performance.getEntries().filter((e) => e.transferSize !== undefined).map((e) => [e.name, e.transferSize]));
  return { requests: new Set(sent.map(([name]) => name)).size, bytes: sent.reduce((n, [, size]) => n + size, 0), work: of("TaskDuration"), script: of("ScriptDuration"), layout: of("LayoutDuration") };
}
