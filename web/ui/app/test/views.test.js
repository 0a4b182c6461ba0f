// Tests of the SQL server's pages in Chromium. See internal/test/system/browser, which starts the cluster.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { accessible, enter, launch, visit, write } from "./chromium.js";

let browser, page;
const wrong = [];

before(async () => {
  browser = await launch();
  page = await enter(browser, process.env.DATABASE, wrong);
});
after(() => browser?.close());

async function run(on, text) {
  await visit(on, "SQL");
  await write(on, text);
  await on.getByRole("button", { name: "Run", exact: true }).click();
}

test("the SQL page creates views, which the next script finds", async () => {
  await run(
    page,
    `CREATE TABLE products (id integer PRIMARY KEY, category text);
    CREATE TABLE orders (product integer, amount integer);
    INSERT INTO products VALUES (1, '<b>books</b>'), (2, 'games');
    INSERT INTO orders VALUES (1, 10), (1, 5), (2, 7);
    CREATE MATERIALIZED VIEW sales AS SELECT category, sum(amount) AS revenue FROM orders JOIN products ON product = id GROUP BY category;
    CREATE MATERIALIZED VIEW total AS SELECT sum(revenue) AS revenue FROM sales;
    CREATE MATERIALIZED VIEW ratios AS SELECT 100 / amount AS ratio FROM orders;
    INSERT INTO orders VALUES (2, 0);
    SELECT * FROM total`,
  );
  await page.getByRole("cell", { name: "22", exact: true }).waitFor();
  await run(page, "SELECT * FROM sales ORDER BY revenue");
  await page.getByRole("row", { name: "<b>books</b> 15" }).waitFor();
  await page.getByRole("complementary", { name: "Tables" }).getByText("sales").waitFor();
});

test("the views page shows the lineage, and why a view has failed", async () => {
  await visit(page, "Views");
  await page.getByRole("row", { name: /^sales materialized view ready/ }).waitFor();
  await page.getByRole("cell", { name: /division by zero/ }).waitFor();
  await accessible(page, "views");
  await page.getByRole("link", { name: "sales" }).click();
  await page.getByRole("row", { name: "<b>books</b> 15" }).waitFor();
  await page.getByRole("tab", { name: "Lineage" }).click();
  await page.getByRole("link", { name: /^total/ }).waitFor();
  assert.deepEqual((await page.locator(".node strong").allTextContents()).sort(), ["orders", "products", "sales", "total"]);
  await accessible(page, "lineage");
});

test("the role data can only read", async () => {
  const reader = await enter(browser, process.env.DATABASE_READER, wrong);
  await run(reader, "SELECT revenue FROM total; DROP MATERIALIZED VIEW total");
  await reader.getByRole("cell", { name: "22", exact: true }).waitFor();
  await reader.getByRole("alert").getByText(/read-only|permission/).waitFor();
  assert.deepEqual(wrong, []);
});
