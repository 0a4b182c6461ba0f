-- share-of-total
SELECT count(*), sum(share) FROM (SELECT v / sum(v) OVER (PARTITION BY k) AS share FROM events) t

-- running-total
SELECT max(total), sum(total) FROM (SELECT sum(n) OVER (PARTITION BY k ORDER BY id) AS total FROM events) t

-- moving-average
SELECT sum(mean) FROM (SELECT avg(v) OVER (PARTITION BY k ORDER BY id ROWS BETWEEN 9 PRECEDING AND CURRENT ROW) AS mean FROM events) t

-- lag
SELECT count(gap), sum(gap) FROM (SELECT id - lag(id) OVER (PARTITION BY customer ORDER BY id) AS gap FROM events) t

-- rank
SELECT sum(r), max(d) FROM (SELECT rank() OVER w AS r, dense_rank() OVER w AS d FROM events WINDOW w AS (PARTITION BY k ORDER BY n DESC)) t

-- latest-row
SELECT count(*), sum(v) FROM (SELECT v, row_number() OVER (PARTITION BY customer ORDER BY id DESC) AS r FROM events) t WHERE r = 1

-- distinct-on
SELECT count(*), sum(v) FROM (SELECT DISTINCT ON (customer) customer, v FROM events ORDER BY customer, id) t

-- lateral-top
SELECT count(*), sum(t.v) FROM bands b, LATERAL (SELECT v FROM events e WHERE e.k = b.k ORDER BY id DESC LIMIT 1) t

-- full-join
SELECT count(*), count(e.id), count(p.id), sum(e.v + p.amount) FROM events e FULL JOIN payments p ON e.id = p.id

-- range-join
SELECT count(*), sum(b.k) FROM events e JOIN bands b ON e.v >= b.lo AND e.v < b.hi WHERE e.id <= 200000

-- validity-join
SELECT count(*), count(p.price), sum(p.price) FROM events e LEFT JOIN prices p ON e.n = p.n AND e.id >= p.valid_from AND e.id < p.valid_to

-- null-safe-join
SELECT count(*), sum(b.lo) FROM events e JOIN bands b ON e.maybe IS NOT DISTINCT FROM b.maybe

-- count-distinct
SELECT count(DISTINCT customer) FROM events

-- count-distinct-strings
SELECT count(DISTINCT url) FROM events

-- grouped-distinct
SELECT sum(c), sum(s) FROM (SELECT k, count(DISTINCT customer) AS c, sum(v) AS s FROM events GROUP BY k) t

-- several-distinct
SELECT city, count(DISTINCT customer), count(DISTINCT k), count(*) FROM events GROUP BY city ORDER BY city

-- union
SELECT count(*), sum(id) FROM (SELECT id FROM events UNION SELECT id FROM payments) t

-- intersect
SELECT count(*), sum(id) FROM (SELECT id FROM events INTERSECT SELECT id FROM payments) t

-- except
SELECT count(*), sum(id) FROM (SELECT id FROM events EXCEPT SELECT id FROM payments) t

-- median
SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY v) FROM events

-- percentiles
SELECT city, percentile_cont(0.95) WITHIN GROUP (ORDER BY v), percentile_disc(0.5) WITHIN GROUP (ORDER BY n) FROM events GROUP BY city ORDER BY city

-- rollup
SELECT count(*), sum(s) FROM (SELECT city, k, sum(n) AS s FROM events GROUP BY ROLLUP (city, k)) t

-- money
SELECT sum(v::numeric(12,3) * 1.19) FROM events

-- time-range
SELECT count(*), sum(v) FROM events WHERE ts >= TIMESTAMP '2026-01-12 10:00:00' AND ts < TIMESTAMP '2026-01-12 10:05:00'
