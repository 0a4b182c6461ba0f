CREATE VIEW person AS SELECT id, name, name || '@example.com' AS email, '1234' AS creditCard, city, state, happened, extra FROM 'events.parquet' WHERE kind = 0;
CREATE VIEW auction AS SELECT id, item, 'about ' || item AS description, 1 AS initialBid, reserve, happened, expires, seller, category, extra FROM 'events.parquet' WHERE kind = 1;
CREATE VIEW bid AS SELECT auction, bidder, price, channel, url, happened, extra FROM 'events.parquet' WHERE kind = 2;
