-- The tables that Flink reads in the benchmarks. Weir's have the same columns and the same watermark. An event has zeros
-- and empty strings in the columns of the other two kinds.
CREATE TABLE events (
  kind INT, happened TIMESTAMP(3), extra STRING,
  person_id BIGINT, name STRING, email STRING, creditCard STRING, city STRING, state STRING,
  auction_id BIGINT, item STRING, description STRING, initialBid BIGINT, reserve BIGINT, expires TIMESTAMP(3),
  seller BIGINT, category BIGINT,
  auction BIGINT, bidder BIGINT, price BIGINT, channel STRING, url STRING,
  WATERMARK FOR happened AS happened - INTERVAL '4' SECOND
) WITH (
  'connector' = 'nexmark',
  'events' = '${events}',
  'rate' = '${rate}',
  'start' = '${start}',
  'parallelism' = '${parallelism}'
);

CREATE TABLE side (key BIGINT, text STRING) WITH ('connector' = 'side-input');
