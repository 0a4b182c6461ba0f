CREATE TABLE customers (id integer PRIMARY KEY, name text NOT NULL, country text DEFAULT 'DE');
CREATE TABLE orders (id bigint PRIMARY KEY, customer integer NOT NULL, amount numeric(10,2), placed timestamptz);
CREATE INDEX orders_by_customer ON orders (customer);
CREATE VIEW large_orders AS SELECT id, amount FROM orders WHERE amount > 10;
CREATE MATERIALIZED VIEW revenue AS
SELECT name, count(*) AS orders, sum(amount) AS total FROM orders JOIN customers ON customers.id = customer GROUP BY name;
INSERT INTO customers (id, name) VALUES (1, 'Ada'), (2, 'Zoë');
INSERT INTO orders VALUES (1, 1, 10.50, '2026-01-02 03:04:05+00'), (2, 1, 4.25, NULL), (3, 2, 99.00, NULL);
REFRESH MATERIALIZED VIEW revenue;
CREATE TABLE every (
    id integer PRIMARY KEY, b boolean, i2 smallint, i8 bigint, f4 real, f8 double precision, n numeric(20,4), s text, y bytea, u uuid,
    d date, t time, ts timestamp, tz timestamptz, iv interval, j jsonb, ai integer[], at text[]
);
