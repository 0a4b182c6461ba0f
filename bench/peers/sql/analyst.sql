-- monthly-growth
SELECT m, revenue, revenue / lag(revenue) OVER (ORDER BY m) - 1
FROM (SELECT date_trunc('month', started)::date AS m, sum(fare + coalesce(tip, 0)) AS revenue FROM trips WHERE NOT cancelled GROUP BY 1) t ORDER BY m

-- heat-map
SELECT extract(dow FROM started), extract(hour FROM started), count(*), avg(extract(epoch FROM ended - started)) FROM trips GROUP BY 1, 2 ORDER BY 1, 2

-- daily-users
SELECT started::date, count(DISTINCT rider_id), count(*) FROM trips GROUP BY 1 ORDER BY 1

-- cohorts
WITH firsts AS (SELECT rider_id, date_trunc('month', min(started))::date AS cohort FROM trips GROUP BY 1)
SELECT cohort, date_trunc('month', started)::date, count(DISTINCT rider_id) FROM trips JOIN firsts USING (rider_id) GROUP BY 1, 2 ORDER BY 1, 2

-- funnel
SELECT count(opened), count(*) FILTER (WHERE quoted > opened), count(*) FILTER (WHERE booked > quoted AND quoted > opened)
FROM (SELECT min(tapped) FILTER (WHERE step = 'open') AS opened, min(tapped) FILTER (WHERE step = 'quote') AS quoted,
    max(tapped) FILTER (WHERE step = 'book') AS booked FROM taps GROUP BY rider_id) t

-- sessions
WITH marked AS (SELECT rider_id, tapped,
    CASE WHEN tapped - lag(tapped) OVER (PARTITION BY rider_id ORDER BY tapped) < INTERVAL '30 minutes' THEN 0 ELSE 1 END AS begins FROM taps),
numbered AS (SELECT rider_id, sum(begins) OVER (PARTITION BY rider_id ORDER BY tapped) AS visit FROM marked)
SELECT count(*), avg(n) FROM (SELECT count(*) AS n FROM numbered GROUP BY rider_id, visit) t

-- pivot
SELECT district, sum(CASE WHEN payment = 'card' THEN fare ELSE 0 END), sum(CASE WHEN payment = 'cash' THEN fare ELSE 0 END),
    sum(CASE WHEN payment IN ('wallet', 'voucher') THEN fare END), avg(cancelled::int)
FROM trips JOIN zones ON origin = zone_id GROUP BY 1 ORDER BY 1

-- histogram
SELECT floor(fare / 5) * 5, count(*), 100.0 * count(*) / sum(count(*)) OVER () FROM trips GROUP BY 1 ORDER BY 1

-- routes
SELECT a.zone_name || ' to ' || b.zone_name, count(*), avg(km) FROM trips JOIN zones a ON origin = a.zone_id JOIN zones b ON destination = b.zone_id
GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 20

-- segments
SELECT r, f, count(*), sum(spent) FROM (SELECT ntile(5) OVER (ORDER BY max(started), rider_id) AS r, ntile(5) OVER (ORDER BY count(*), rider_id) AS f,
    sum(fare) AS spent FROM trips GROUP BY rider_id) t GROUP BY 1, 2 ORDER BY 1, 2

-- churn
SELECT coalesce(channel, 'unknown'), count(*) FROM riders r
WHERE NOT EXISTS (SELECT 1 FROM trips t WHERE t.rider_id = r.rider_id AND started >= DATE '2025-09-01') GROUP BY 1 ORDER BY 1

-- lifetime-value
SELECT r.rider_id, email, signed_up, count(trip_id), coalesce(sum(fare), 0) FROM riders r LEFT JOIN trips t ON t.rider_id = r.rider_id
GROUP BY 1, 2, 3 ORDER BY 5 DESC, 1 LIMIT 50

-- duplicates
SELECT split_part(address, '@', 2), count(*), sum(n)
FROM (SELECT lower(trim(email)) AS address, count(*) AS n FROM riders GROUP BY 1 HAVING count(*) > 1) t GROUP BY 1 ORDER BY 1

-- profile
SELECT count(*), count(tip), count(rating), min(started), max(ended), min(rider_id), max(fare), stddev(fare), count(DISTINCT driver_id),
    count(DISTINCT payment) FROM trips

-- outliers
SELECT payment, count(*) FROM (SELECT payment, (km - avg(km) OVER w) / stddev(km) OVER w AS z FROM trips WINDOW w AS (PARTITION BY origin)) t
WHERE abs(z) > 2 GROUP BY 1 ORDER BY 1

-- above-average
SELECT count(*), sum(fare) FROM trips t WHERE fare > 2 * (SELECT avg(fare) FROM trips u WHERE u.driver_id = t.driver_id)

-- tip-rate
SELECT rating, avg(tip / nullif(fare, 0)), corr(km, tip), sum(round(fare * 0.19, 2)) FROM trips GROUP BY 1 ORDER BY 1

-- durations
SELECT date_trunc('week', started)::date, percentile_cont(0.5) WITHIN GROUP (ORDER BY extract(epoch FROM ended - started)),
    percentile_disc(0.95) WITHIN GROUP (ORDER BY fare) FROM trips GROUP BY 1 ORDER BY 1

-- best-drivers
SELECT * FROM (SELECT origin, driver_id, sum(fare) AS earned, rank() OVER (PARTITION BY origin ORDER BY sum(fare) DESC) AS place
    FROM trips GROUP BY 1, 2) t WHERE place <= 3 ORDER BY 1, 4, 2

-- streaks
WITH worked AS (SELECT DISTINCT driver_id, started::date AS d FROM trips),
runs AS (SELECT driver_id, d - (row_number() OVER (PARTITION BY driver_id ORDER BY d))::int AS anchor FROM worked)
SELECT n, count(*) FROM (SELECT count(*) AS n FROM runs GROUP BY driver_id, anchor) t GROUP BY 1 ORDER BY 1

-- trailing-week
SELECT max(earned), avg(earned) FROM (SELECT sum(fare) OVER (PARTITION BY driver_id ORDER BY started
    RANGE BETWEEN INTERVAL '7 days' PRECEDING AND CURRENT ROW) AS earned FROM trips) t

-- pareto
SELECT count(*) FROM (SELECT sum(fare) OVER (ORDER BY fare DESC, trip_id) AS running, sum(fare) OVER () AS total FROM trips) t WHERE running <= 0.8 * total

-- attribution
SELECT count(*), count(DISTINCT trip_id) FROM taps a JOIN trips t ON a.rider_id = t.rider_id AND started BETWEEN tapped AND tapped + INTERVAL '1 hour'
WHERE step = 'book'

-- json-fields
SELECT details::json ->> 'os', count(*), avg((details::json ->> 'ms')::int) FROM taps GROUP BY 1 ORDER BY 1

-- campaigns
SELECT regexp_replace(link, '.*campaign=([a-z0-9]+).*', '\1'), count(*) FROM taps WHERE step <> 'open' GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10

-- complaints
SELECT CASE WHEN body ILIKE '%refund%' THEN 'refund' WHEN body LIKE '%lost%bag%' THEN 'lost' ELSE 'other' END, payment, count(*), avg(rating)
FROM tickets JOIN trips USING (trip_id) GROUP BY 1, 2 ORDER BY 1, 2

-- words
SELECT word, count(*) FROM (SELECT unnest(string_to_array(lower(body), ' ')) AS word FROM tickets) t GROUP BY 1 ORDER BY 2 DESC, 1

-- paths
SELECT journey, count(*) FROM (SELECT string_agg(step, '>' ORDER BY tapped) AS journey FROM taps GROUP BY rider_id, tapped::date) t
GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10

-- subtotals
SELECT district, payment, extract(quarter FROM started), sum(fare), avg(km), count(DISTINCT driver_id) FROM trips JOIN zones ON origin = zone_id
GROUP BY CUBE (district, payment, extract(quarter FROM started))

-- latest-page
SELECT trip_id, started, fare, payment, email FROM trips JOIN riders USING (rider_id) WHERE rating <= 2 ORDER BY started DESC, trip_id LIMIT 50 OFFSET 200
