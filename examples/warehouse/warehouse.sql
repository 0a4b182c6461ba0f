CREATE TABLE products (id integer PRIMARY KEY, name text, category text, price numeric(8, 2));

INSERT INTO products VALUES
  (1, 'espresso', 'drinks', 2.40), (2, 'tea', 'drinks', 2.10), (3, 'croissant', 'bakery', 1.90),
  (4, 'rye bread', 'bakery', 4.30), (5, 'soup', 'lunch', 6.50), (6, 'salad', 'lunch', 7.80);

-- orders is a stream with a schema, so it needs no definition.
CREATE MATERIALIZED VIEW product_sales AS
SELECT p.category, p.name, count(*) AS orders, sum(o.quantity) AS units, sum(o.quantity * p.price) AS revenue
FROM orders o JOIN products p ON p.id = o.product
GROUP BY p.category, p.name;

CREATE MATERIALIZED VIEW category_sales AS
SELECT category, sum(orders) AS orders, sum(units) AS units, sum(revenue) AS revenue
FROM product_sales
GROUP BY category;
