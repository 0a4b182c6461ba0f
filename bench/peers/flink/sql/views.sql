-- The views that the queries read, on both engines.
CREATE VIEW person AS
SELECT person_id AS id, name, email, creditCard, city, state, happened, extra FROM events WHERE kind = 0;

CREATE VIEW auction AS
SELECT auction_id AS id, item, description, initialBid, reserve, happened, expires, seller, category, extra
FROM events WHERE kind = 1;

CREATE VIEW bid AS
SELECT auction, bidder, price, channel, url, happened, extra FROM events WHERE kind = 2;

-- Bids with their processing time, for queries 12 and 13.
CREATE VIEW clocked AS SELECT *, PROCTIME() AS now FROM bid;
