-- The events as Avro records in a topic. It replaces the table of source.sql where Flink is compared with materialized
-- views. An event has NULL in the columns of the other two kinds.
DROP TABLE events;

CREATE TABLE events (
  kind INT NOT NULL, happened TIMESTAMP(3) NOT NULL, extra STRING NOT NULL,
  person_id BIGINT, name STRING, email STRING, creditCard STRING, city STRING, state STRING,
  auction_id BIGINT, item STRING, description STRING, initialBid BIGINT, reserve BIGINT, expires TIMESTAMP(3),
  seller BIGINT, category BIGINT,
  auction BIGINT, bidder BIGINT, price BIGINT, channel STRING, url STRING,
  WATERMARK FOR happened AS happened - INTERVAL '4' SECOND
) WITH (
  'connector' = 'kafka',
  'topic' = 'events',
  'format' = 'avro',
  'properties.bootstrap.servers' = '${broker}',
  'properties.isolation.level' = 'read_committed',
  'scan.startup.mode' = 'earliest-offset',
  'scan.bounded.mode' = 'latest-offset'
);
