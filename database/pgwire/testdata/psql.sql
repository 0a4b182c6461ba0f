\d
\dt
\dm
\dv
\di
CREATE SCHEMA staging;
\dn staging
\d customers
\d orders
\d revenue
\copy orders FROM pstdin WITH (FORMAT csv, HEADER)
REFRESH MATERIALIZED VIEW revenue;
\copy (SELECT * FROM revenue ORDER BY name) TO pstdout CSV HEADER
COPY customers FROM stdin;
3	Bo	\N
\.
\set FETCH_COUNT 2
SELECT * FROM customers ORDER BY id;
\unset FETCH_COUNT
SELECT id, amount, placed FROM orders \gdesc
