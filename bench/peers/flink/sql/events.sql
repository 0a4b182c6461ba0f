-- Nexmark's own definition of the events, with nested rows. Tests run the queries over it. The benchmarks use source.sql
-- and views.sql.
CREATE TABLE events (
  kind INT,
  person ROW<id BIGINT, name STRING, email STRING, creditCard STRING, city STRING, state STRING,
    happened TIMESTAMP(3), extra STRING>,
  auction ROW<id BIGINT, item STRING, description STRING, initialBid BIGINT, reserve BIGINT,
    happened TIMESTAMP(3), expires TIMESTAMP(3), seller BIGINT, category BIGINT, extra STRING>,
  bid ROW<auction BIGINT, bidder BIGINT, price BIGINT, channel STRING, url STRING,
    happened TIMESTAMP(3), extra STRING>,
  happened AS CASE kind WHEN 0 THEN person.happened WHEN 1 THEN auction.happened ELSE bid.happened END,
  WATERMARK FOR happened AS happened - INTERVAL '4' SECOND
) WITH (
  'connector' = 'nexmark',
  'events' = '${events}',
  'rate' = '${rate}',
  'start' = '${start}',
  'parallelism' = '${parallelism}'
);

CREATE VIEW person AS
SELECT person.id, person.name, person.email, person.creditCard, person.city, person.state, happened, person.extra
FROM events WHERE kind = 0;

CREATE VIEW auction AS
SELECT auction.id, auction.item, auction.description, auction.initialBid, auction.reserve, happened,
  auction.expires, auction.seller, auction.category, auction.extra
FROM events WHERE kind = 1;

CREATE VIEW bid AS
SELECT bid.auction, bid.bidder, bid.price, bid.channel, bid.url, happened, bid.extra
FROM events WHERE kind = 2;

CREATE TABLE side (key BIGINT, text STRING) WITH ('connector' = 'side-input');

-- With the clock on the wall, for queries 12 and 13.
CREATE VIEW clocked AS SELECT *, PROCTIME() AS now FROM bid;
