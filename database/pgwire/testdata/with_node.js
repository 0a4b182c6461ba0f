// Works with the database of shop.sql through node-postgres. libpq's environment variables name the server.
const assert = require("node:assert/strict");
const { Pool } = require("pg");
const Cursor = require("pg-cursor");

async function main() {
  const pool = new Pool({ max: 4 });
  const row = { id: 1, b: true, i8: "9007199254740993", f8: 0.1, n: "-12345.6789", s: "é'\\", y: Buffer.from([0, 255]), d: new Date(2026, 0, 2),
    ts: new Date(2026, 0, 2, 3, 4, 5), tz: new Date("2026-07-02T03:04:05.678Z"), j: { a: [1, null] }, ai: [1, null], at: ["a b", '"'] };
  const names = Object.keys(row);
  await pool.query(`INSERT INTO every (${names}) VALUES (${names.map((_, i) => "$" + (i + 1))})`, Object.values(row));
  assert.deepEqual((await pool.query(`SELECT ${names} FROM every`)).rows, [row]);

  const insert = { name: "insert", text: "INSERT INTO orders (id, customer, amount) VALUES ($1, $2, $3)" };
  const results = await Promise.all(Array.from({ length: 20 }, (_, i) => pool.query(insert, [10 + i, 2, 1])));
  assert.deepEqual(results.map((r) => r.rowCount), Array(20).fill(1));
  await pool.query("REFRESH MATERIALIZED VIEW revenue");
  assert.deepEqual((await pool.query("SELECT * FROM revenue WHERE name = $1", ["Zoë"])).rows, [{ name: "Zoë", orders: "21", total: "119.00" }]);

  const client = await pool.connect();
  const cursor = client.query(new Cursor("SELECT id FROM orders WHERE id >= $1 ORDER BY id", [10]));
  assert.deepEqual(await cursor.read(2), [{ id: "10" }, { id: "11" }]);
  assert.deepEqual(await cursor.read(1), [{ id: "12" }]);
  await cursor.close();
  await client.query("BEGIN");
  assert.equal((await client.query("DELETE FROM orders WHERE customer = $1", [2])).rowCount, 21);
  await assert.rejects(client.query("SELECT * FROM missing"), { code: "42P01", position: "15" });
  await client.query("ROLLBACK");
  assert.deepEqual((await client.query("SELECT count(*) AS n FROM orders")).rows, [{ n: "23" }]);
  client.release();
  await pool.end();
  console.log("ok");
}

main();
