-- The synthetic tables of analyst.sql: a year of a ride service. Riders and zones are skewed, and several columns have NULLs.
CREATE MACRO pick(i, salt, n) AS (hash(i * 64 + salt) % n)::BIGINT;
CREATE MACRO skewed(i, salt, n) AS floor(pow(pick(i, salt, 1000000) / 1e6, 2.5) * n)::BIGINT;

CREATE TABLE zones AS SELECT i::INTEGER AS zone_id, 'Zone ' || i AS zone_name,
    ['North', 'South', 'East', 'West', 'Centre', 'Airport'][1 + pick(i, 1, 6)] AS district
FROM range(260) t(i);

CREATE TABLE riders AS SELECT md5(i::VARCHAR)[1:16] AS rider_id,
    'User.' || pick(i, 2, $rows) || '@' || ['example.com', 'Example.org', 'example.net', 'mail.example'][1 + skewed(i, 3, 4)] AS email,
    DATE '2023-01-01' + pick(i, 4, 730)::INTEGER AS signed_up, ['search', 'referral', 'social', 'print', NULL][1 + pick(i, 5, 5)] AS channel
FROM range($rows // 10) t(i);

CREATE TABLE trips AS SELECT *, started + to_seconds(120 + (km * 100)::BIGINT + pick(trip_id, 6, 600)) AS ended,
    (3 + km * 1.7 + pick(trip_id, 7, 300) / 100)::DECIMAL(10, 2) AS fare
FROM (SELECT i AS trip_id, md5(skewed(i, 8, $rows // 10)::VARCHAR)[1:16] AS rider_id, pick(i, 9, 9000)::INTEGER AS driver_id,
    TIMESTAMP '2025-01-01' + to_seconds(i * 31536000 // $rows + pick(i, 10, 900)) AS started,
    skewed(i, 11, 260)::INTEGER AS origin, skewed(i, 12, 260)::INTEGER AS destination, (30 + skewed(i, 13, 4000)) / 100::DOUBLE AS km,
    CASE WHEN pick(i, 14, 3) > 0 THEN (pick(i, 15, 900) / 100)::DECIMAL(10, 2) END AS tip,
    ['card', 'cash', 'wallet', 'voucher'][1 + skewed(i, 16, 4)] AS payment, pick(i, 17, 14) = 0 AS cancelled,
    nullif(pick(i, 18, 6), 0)::SMALLINT AS rating
    FROM range($rows) t(i));

CREATE TABLE taps AS SELECT i AS tap_id, md5(skewed(i // 6, 19, $rows // 10)::VARCHAR)[1:16] AS rider_id,
    TIMESTAMP '2025-01-01' + to_seconds(i * 31536000 // $rows) AS tapped, ['open', 'search', 'quote', 'book'][1 + skewed(i, 20, 4)] AS step,
    '{"os":"' || ['ios', 'android', 'web'][1 + pick(i, 21, 3)] || '","build":' || pick(i, 22, 80) || ',"ms":' || pick(i, 23, 5000) || '}' AS details,
    '/app/' || pick(i, 24, 90000) || '?campaign=c' || skewed(i, 25, 300) || '&lang=en' AS link
FROM range($rows // 2) t(i);

CREATE TABLE tickets AS SELECT i AS ticket_id, pick(i, 26, $rows) AS trip_id,
    array_to_string([['the', 'driver', 'was', 'late', 'Refund', 'please', 'lost', 'bag', 'route', 'wrong', 'charged', 'twice'][1 + pick(i, j, 12)]
        FOR j IN range(30, 38)], ' ') AS body
FROM range($rows // 10) t(i);
