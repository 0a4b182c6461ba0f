// Tests of a cluster with 200 objects of each kind in Chromium. See internal/test/system/browser, which starts it empty.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { accessible, enter, except, launch, shot, visit, write } from "./chromium.js";
import { client, markup, openShop, shownMarkup } from "./shop.js";

let browser, page, api;
const wrong = [];

before(async () => {
  browser = await launch();
  page = await enter(browser, process.env.OBJECTS, wrong, { timezoneId: "UTC" });
  api = client(page);
});
after(() => browser?.close());

const named = (role) => (name) => page.getByRole(role, { name, exact: true });
const [button, link, tab, region] = ["button", "link", "tab", "region"].map(named);
const row = (name) => page.getByRole("row", { name });
const editor = () => named("textbox")("Query");
const firstOf = (list, text) => region(list).locator("tbody tr").first().getByText(text, { exact: true }).waitFor();
const nodes = async () => (await page.locator(".node strong").allTextContents()).sort();

async function open(section, name, search = name) {
  await visit(page, section);
  await page.getByRole("heading", { name: section, exact: true }).waitFor();
  await page.getByRole("searchbox").fill(search);
  await link(name).first().click();
  await page.getByRole("heading", { name, exact: true }).waitFor();
}

/** check wants the page to be accessible, to fit a phone in dark mode, and to have made no element of users' text. */
async function check(name, whenNarrow) {
  await shot(page, `ui-${name}`);
  assert.equal(await page.locator("main img").count(), 0, name);
  assert.ok(!(await page.locator("main").textContent()).includes("\u202e"), name);
  const height = await page.evaluate(() => document.documentElement.scrollHeight);
  assert.ok(height < 2600, `${name} is ${height} pixels high`);
  const wide = page.viewportSize();
  await page.emulateMedia({ colorScheme: "dark" });
  await page.setViewportSize({ width: 420, height: 860 });
  try {
    await page.waitForFunction(() => document.documentElement.scrollWidth <= 420);
    await accessible(page, name);
    await shot(page, `narrow-${name}`);
    await whenNarrow?.();
  } finally {
    await page.setViewportSize(wide);
    await page.emulateMedia({ colorScheme: "light" });
  }
}

test("an empty cluster says where to connect", async () => {
  await page.getByText("Everything is healthy").waitFor();
  const { KAFKA, POSTGRES } = process.env;
  for (const [section, address] of Object.entries({ Streams: KAFKA, Schemas: "/schema-registry", Views: `postgres://${POSTGRES}/weir` })) {
    await visit(page, section);
    await page.locator(".first-steps").getByText(address).waitFor();
  }
  await check("empty");
  await page.goto(new URL("/ui/nowhere/%ff", page.url()).href);
  await page.getByText("There is no page at this address.").waitFor();
});

test("fill the cluster", () => openShop(api, process.env.STATE));

test("the start page shows the one failure among 200 objects", async () => {
  await visit(page, "Overview");
  await firstOf("Problems", "unit_prices");
  await region("Problems").getByText("division by zero").waitFor();
  await page.getByRole("link", { name: /^Streams 200/ }).waitFor();
  await accessible(page, "overview");
  await check("overview", async () => {
    await button("Menu").press("Enter");
    await visit(page, "Views");
    await firstOf("Objects", "unit_prices");
  });
});

test("lists are paged, sorted and searched", async () => {
  for (const [section, list, title, last] of [
    ["Views", "Objects", "Name", `z${shownMarkup}`],
    ["Streams", "Streams", "Stream", "sensor-195"],
    ["Schemas", "Subjects", "Subject", `z${shownMarkup}`],
  ]) {
    await visit(page, section);
    await region(list).waitFor();
    await check(section.toLowerCase());
    await button("Next").press("Enter");
    await page.getByText("26–50 of 200").waitFor();
    await button(title).press("Enter");
    await page.keyboard.press("Enter");
    await firstOf(list, last);
  }
  await page.getByRole("searchbox").fill("protobuf");
  await page.reload();
  await firstOf("Subjects", "shop.Gate");
  assert.equal(await page.locator("tbody tr").count(), 1);
});

test("a view has rows, columns, a watermark and operators, all by keyboard", async () => {
  await open("Views", "revenue");
  await page.getByText("72 rows; live").waitFor();
  await region("Details").getByText(/^1 Jun 2026, 23:5/).waitFor();
  await check("view");
  for (let i = 0; i < 3; i++) await page.keyboard.press("Tab"); // the link to the list, a button, the tabs
  await page.keyboard.press("ArrowRight");
  await row("region text yes").waitFor();
  await page.keyboard.press("ArrowRight");
  await region("Operator graph").getByRole("button", { name: /Join.* 2,880 out/ }).waitFor();
  await button("TableScan purchases 2,880 in, 2,880 out").waitFor();
  assert.equal(await page.locator("path.link").count(), (await nodes()).length - 1);
  await check("operators");
  await page.keyboard.press("End");
  await page.getByLabel("SQL definition").filter({ hasText: /join/i }).waitFor();
});

test("records are decoded, and a filter searches the whole stream", async () => {
  await open("Streams", "orders");
  await firstOf("Records", "order-2879");
  await button("1439").last().press("Enter");
  await named("group")("Value").getByText('"city": "Lima"').waitFor();
  await shot(page, "ui-stream");
  await page.getByLabel("Filter").fill("id=3");
  await page.keyboard.press("Enter");
  await page.getByText("1 of 2,880 searched records match").waitFor();
  await row(/order-3 .*Oslo/).waitFor();

  await open("Streams", "mixed");
  for (const text of ['{"gate":"B7"}', shownMarkup, '{"id":9007199254740993,"city":"Köln"']) await region("Records").getByText(text).waitFor();
  await button("3").click();
  await page.getByText("It cannot be decoded").waitFor();
  await check("formats", async () => {
    const box = await page.getByText(/^long long/).boundingBox();
    assert.ok(box.width > 300 && box.height < 80 && box.x + box.width <= 420 && box.y < 800, JSON.stringify(box));
  });
  await tab("Partitions").click();
  await row(/^0 0 5 5 /).waitFor();
  await row("This partition has never had a record").waitFor();
  await check("partitions");
});

test("a schema shows what its versions have changed", async () => {
  await open("Schemas", "orders-value");
  await page.locator("ins").getByText('"currency"').waitFor();
  assert.equal(await page.locator("del").count(), 0);
  await check("schema");
  await page.getByLabel("Show").selectOption("1");
  await page.getByLabel("Compare with").selectOption("2");
  await page.locator("del").getByText('"currency"').waitFor();
  await open("Schemas", `z${shownMarkup}`, "odd");
  await region("Schema text").getByText(shownMarkup).waitFor();
});

test("the editor highlights, completes and remembers", async () => {
  await visit(page, "SQL");
  await page.getByLabel("Tables").getByText("till_95").waitFor();
  await write(page, "SELECT * FROM stock ORDER BY ");
  await page.keyboard.type("unit");
  await page.getByRole("option", { name: "unit_prices" }).waitFor();
  await page.getByRole("option", { name: /^units ?integer/ }).click();
  await page.keyboard.press("Control+Enter");
  await row("10 0").waitFor();
  const colour = (of) => of.evaluate((e) => getComputedStyle(e).color);
  assert.notEqual(await colour(editor().getByText("SELECT", { exact: true })), await colour(editor()));
  await write(page, `SELECT * FROM "z${markup}" /* password */;`);
  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await row(`${shownMarkup} 1`).waitFor();
  await button("History").press("Enter");
  await page.getByRole("dialog").waitFor();
  assert.deepEqual(await page.locator(".history code").allTextContents(), ["SELECT * FROM stock ORDER BY units"]);
  await page.keyboard.press("Enter");
  await editor().getByText("stock").waitFor();
});

test("the chart of a view stays live", async () => {
  await visit(page, "SQL");
  await write(page, "SELECT * FROM stores ORDER BY region;");
  await button("Run").click();
  await row("south 2").waitFor();
  await button("Bar").click();
  for (const stores of [7, 9]) {
    await api.sql(`UPDATE regions SET stores = ${stores} WHERE city = 'Lima'`);
    await page.getByLabel("Legend").getByText(`stores ${stores}`).waitFor();
  }
  await write(page, "-- Revenue by hour and region\nSELECT hour, region, revenue\nFROM revenue\nWHERE hour >= '2026-06-01'\nORDER BY hour;");
  await button("Run").click();
  await button("Line").click();
  await page.getByLabel("Legend").getByText(/^north [\d,]+$/).waitFor();
  await page.getByLabel("Find a name").fill("region");
  await page.getByLabel("Live").waitFor();
  // The line of the second series is drawn in amber.
  await page.waitForFunction(() => {
    const canvas = document.querySelector("canvas");
    return canvas && new Uint32Array(canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height).data.buffer).filter((p) => p === 0xff0953b4).length > 300;
  });
  await check("sql");
});

test("a live query cannot write", async () => {
  for (const [text, message] of [
    ["DELETE FROM stock RETURNING price", /read-only/],
    ["DROP VIEW total_1", /only the result of a query/],
    ["SUBSCRIBE TO stock", /only the result of a query/],
    ["SET default_transaction_read_only = off; DELETE FROM stock RETURNING price", /multiple commands/],
  ]) {
    await assert.rejects(api.post("/v1/database/watch", { database: "weir", text }), (err) => message.test(err.actual.message));
  }
});

test("one lineage covers streams, jobs, sources, views and sinks", async () => {
  await open("Streams", "orders");
  await tab("Readers").click();
  for (const reader of ["fraud-check job", "purchases source", "billing consumer group"]) await row(reader).waitFor();
  await check("readers");
  await visit(page, "Lineage");
  await page.getByRole("button", { name: /^flagged stream/ }).waitFor();
  assert.equal(await page.locator(".node").count(), 205);
  assert.deepEqual((await page.locator(".node strong").allTextContents()).slice(0, 2), ["stock", "unit_prices"]);
  await shot(page, "ui-lineage");
  await page.getByRole("button", { name: /^orders stream/ }).press("Enter");
  await region("Selection").waitFor();
  assert.deepEqual(await nodes(), ["billing", "flagged", "fraud-check", "orders", "publish", "purchases", "reports", "revenue", "shipping"]);
  await page.getByRole("button", { name: /^publish sink [1-9]/ }).waitFor();
  await check("selection");
});

// The SQL server answers with the status 503 while it starts.
test("no script has failed, and nothing has violated the content security policy", () => assert.deepEqual(except(wrong, 503), []));

test("a part that does not answer is a failure", async () => {
  await page.route("**/v1/database/catalog", (route) => route.abort());
  await visit(page, "Overview");
  await row("SQL server service unavailable").waitFor();
});
