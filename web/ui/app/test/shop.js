// Fills a cluster with 200 streams, 200 subjects and 200 database objects, among which are the pipelines of a shop.
import assert from "node:assert/strict";

export const markup = "<img src=x>\u202eodd";
export const shownMarkup = "<img src=x>\\u202eodd";

/** client sends requests with the cookie of a page. It returns the last line of each response. */
export function client(page) {
  const post = async (path, data) => {
    const response = await page.request.post(new URL(path, page.url()).href, { data, timeout: 120_000 });
    const text = await response.text();
    assert.ok(response.ok(), `${path}: ${text}`);
    const last = JSON.parse(text.trim().split("\n").at(-1));
    assert.equal(last.mistake ?? last.error, undefined);
    return last;
  };
  return { post, sql: (text) => post("/v1/database/query?omit_tables=true", { database: "weir", text }) };
}

function avroLong(value) {
  const bytes = [];
  let rest = BigInt(value) * 2n;
  for (; rest > 127n; rest >>= 7n) bytes.push(Number(rest & 127n) | 128);
  return [...bytes, Number(rest)];
}

const avroString = (text) => [...avroLong(Buffer.byteLength(text)), ...Buffer.from(text)];
const framed = (id, bytes) => Buffer.from([0, 0, 0, id >> 8, id & 255, ...bytes]).toString("base64");
const times = (n, make) => Array.from({ length: n }, (_, i) => make(i));

const objects = `
CREATE TABLE regions (city text PRIMARY KEY, region text, stores integer);
INSERT INTO regions VALUES ('Oslo', 'north', 4), ('Lima', 'south', 2), ('Kyoto', 'east', 5);
CREATE SOURCE purchases (id bigint, city text, amount bigint, at timestamptz, WATERMARK FOR at AS at - INTERVAL '1' SECOND)
  WITH (connector = 'stream', stream = 'orders', format = 'avro-confluent');
CREATE MATERIALIZED VIEW revenue AS SELECT date_trunc('hour', at) AS hour, region, sum(amount) AS revenue, count(*) AS orders
  FROM purchases JOIN regions USING (city) GROUP BY 1, 2;
CREATE MATERIALIZED VIEW stores AS SELECT region, sum(stores) AS stores FROM regions GROUP BY region;
CREATE SINK publish AS SELECT * FROM revenue WITH (connector = 'upsert-stream', stream = 'reports', 'key.format' = 'json', 'value.format' = 'json');
CREATE TABLE stock (price integer, units integer);
CREATE MATERIALIZED VIEW unit_prices AS SELECT price / units AS price FROM stock;
INSERT INTO stock VALUES (10, 0);
CREATE TABLE "z${markup}" ("${markup}" text, n integer);
INSERT INTO "z${markup}" VALUES ('${markup}', 1);
BEGIN;
${times(96, (i) => `CREATE TABLE till_${i} (n integer); CREATE VIEW total_${i} AS SELECT sum(n) FROM till_${i};`).join("\n")}
COMMIT`;

const job = `
CREATE TABLE flagged (id bigint, amount bigint) WITH (connector = 'stream', format = 'json');
INSERT INTO flagged SELECT id, amount FROM orders WHERE amount > 70`;

export async function openShop({ post, sql }, state) {
  const register = async (subject, schema, schemaType) =>
    (await post(`/schema-registry/subjects/${encodeURIComponent(subject)}/versions`, { schemaType, schema: typeof schema === "string" ? schema : JSON.stringify(schema) })).id;
  for (const [name, partitions] of Object.entries({ orders: 2, mixed: 2, reports: 1, flagged: 1 })) await post(`/v1/streams/${name}`, { partitions });

  const types = { id: "long", city: "string", amount: "long", at: { type: "long", logicalType: "timestamp-millis" } };
  const order = { type: "record", name: "Order", fields: Object.entries(types).map(([name, type]) => ({ name, type })) };
  const avro = await register("orders-value", order);
  await register("orders-value", { ...order, fields: [...order.fields, { name: "currency", type: "string", default: "EUR" }] });
  const records = times(2880, (i) => {
    const at = Date.UTC(2026, 5, 1) + i * 30_000;
    const amount = Math.round(30 + 12 * (i % 3) + 20 * Math.sin(i / 400 + (i % 3)) + (i % 7));
    const value = [...avroLong(i), ...avroString(["Oslo", "Lima", "Kyoto"][i % 3]), ...avroLong(amount), ...avroLong(at)];
    return { partition: i % 2, timestamp_ms: at, key: `order-${i}`, value_base64: framed(avro, value) };
  });
  await post("/v1/streams/orders/produce", { records });
  for (const [group, offset] of Object.entries({ billing: 1400, shipping: 900 })) {
    await post(`/v1/consumer-group/reset?stream=orders&group=${group}`, { items: [{ partition: 0, offset }] });
  }

  const protobuf = await register("shop.Gate", 'syntax = "proto3"; message Gate { string gate = 1; }', "PROTOBUF");
  const json = await register(`z${markup}`, { type: "object", description: markup }, "JSON");
  const values = [
    framed(protobuf, [0, 10, 2, ...Buffer.from("B7")]),
    framed(json, Buffer.from(JSON.stringify({ note: markup }))),
    framed(avro, [...avroLong(9007199254740993n), ...avroString("Köln"), 0, 0]),
    framed(avro, [2]),
    Buffer.from("long ".repeat(2000)).toString("base64"),
  ];
  await post("/v1/streams/mixed/produce", { records: values.map((value_base64) => ({ partition: 0, value_base64 })) });

  const spec = (await post("/v1/sql", { text: job, job: true })).job;
  await post("/v1/jobs", { ...spec, name: "fraud-check", state, parallelism: 1 });
  await sql(objects);
  for (let i = 0; i < 196; i++) await post(`/v1/streams/sensor-${i}`, { partitions: 1 });
  for (let i = 0; i < 197; i++) await register(`sensor-${i}-value`, order);
}
