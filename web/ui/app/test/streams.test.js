// Tests of stored streams in Chromium. See internal/test/system/browser, which starts the cluster.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { accessible, enter, launch, visit } from "./chromium.js";

let browser, page;
const wrong = [];

before(async () => {
  browser = await launch();
  page = await enter(browser, process.env.STREAMS, wrong);
});
after(() => browser?.close());

const button = (name) => page.getByRole("button", { name, exact: true });
const cell = (name) => page.getByRole("cell", { name, exact: true });

async function post(path, body) {
  const init = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  assert.equal(await page.evaluate(([url, request]) => fetch(url, request).then((r) => r.status), [path, init]), 200);
}

test("create a stream, and produce a record that stays text", async () => {
  await visit(page, "Streams");
  await button("Create a stream").click();
  await page.getByLabel("Name").fill("shop.orders");
  await page.getByLabel("Settings").fill("retention.ms = 86400000\n");
  await button("Create").click();
  await button("Produce a record").click();
  await page.getByLabel("Value").fill("<b>bold</b>");
  await button("Produce").click();
  await page.getByText("Stored at offset 0 of partition 0.").waitFor();
  await page.reload();
  await cell("<b>bold</b>").waitFor();
});

test("browse by page, offset and time", async () => {
  const start = Date.parse("2100-01-01T00:00");
  const records = Array.from({ length: 250 }, (_, i) => ({ key: `order-${i + 1}`, value: `{"amount": ${i}}`, timestamp_ms: start + (i + 1) * 60_000 }));
  await post("/v1/streams/shop.orders/produce", { records: [...records, { value_base64: "/w==", timestamp_ms: 9e15, headers: [{ key: "trace" }] }] });
  await button("Show").click();
  await page.getByRole("row", { name: /251 0 9000000000000000 null \/w== ?base64/ }).getByRole("button").click();
  await page.getByRole("group", { name: "Header trace" }).getByText("null").waitFor();
  await page.getByLabel("Start at").selectOption("offset");
  await page.getByRole("spinbutton", { name: "Offset" }).fill("10");
  await button("Show").click();
  await button("Next page (192 more)").click();
  await cell("order-60").waitFor();
  await button("Previous page").click();
  await cell("order-10").waitFor();
  await page.getByLabel("Start at").selectOption("time");
  await page.getByLabel("Local time").fill("2100-01-01T00:30");
  await button("Show").click();
  await cell("order-30").waitFor();
  assert.equal(await cell("order-29").count(), 0);
  await accessible(page, "stream");
});

test("a consumer group shows its lag", async () => {
  await post("/v1/consumer-group/reset?stream=shop.orders&group=a%2Fb%20%26c", { items: [{ partition: 0, offset: 200 }] });
  await page.getByRole("tab", { name: "Readers" }).click();
  await page.getByRole("link", { name: "a/b &c" }).click();
  await page.getByRole("row", { name: "shop.orders 0 200 252 52" }).getByRole("link").click();
  assert.deepEqual(wrong, []);
});

test("edit and delete the stream", async () => {
  await button("Edit").click();
  await page.getByLabel("Settings").fill("retention.bytes=much");
  await button("Save").click();
  await page.getByRole("alert").getByText(/must be an integer/).waitFor();
  await page.getByLabel("Settings").fill("retention.bytes=5000000");
  await button("Save").click();
  await page.getByText("retention.bytes", { exact: true }).waitFor();
  assert.equal(await page.getByText("retention.ms", { exact: true }).count(), 0);
  await button("Delete").click();
  await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await page.getByText("There are no streams yet.").waitFor();
});
