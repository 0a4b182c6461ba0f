-- Join tables and migrations without primary keys, a partitioned table with only a unique index, and PostgreSQL's own types.
CREATE EXTENSION citext;
CREATE TYPE visibility AS ENUM ('public', 'private');
CREATE TABLE schema_migrations (version varchar NOT NULL);
CREATE UNIQUE INDEX unique_schema_migrations ON schema_migrations (version);
CREATE TABLE accounts (id bigserial PRIMARY KEY, email citext NOT NULL UNIQUE, settings jsonb DEFAULT '{"a": [1.0]}',
  languages varchar[] DEFAULT '{en,NULL}', ip inet DEFAULT '192.0.2.1', shown visibility DEFAULT 'public', note text,
  expires_at timestamp(6) DEFAULT 'infinity', token uuid DEFAULT gen_random_uuid(), words tsvector DEFAULT 'a:1');
CREATE TABLE accounts_tags (account_id bigint NOT NULL REFERENCES accounts ON DELETE CASCADE, tag_id bigint NOT NULL);
CREATE UNIQUE INDEX index_accounts_tags ON accounts_tags (tag_id, account_id);
CREATE TABLE roles_users (role_id int, user_id int);
CREATE TABLE events (id int NOT NULL, created_at timestamp NOT NULL, amount numeric(40, 15), UNIQUE (id, created_at))
  PARTITION BY RANGE (created_at);
CREATE TABLE events_old PARTITION OF events FOR VALUES FROM (MINVALUE) TO ('2030-01-01');
CREATE TABLE events_default PARTITION OF events DEFAULT;
CREATE MATERIALIZED VIEW account_summaries AS SELECT count(*) FROM accounts;
INSERT INTO schema_migrations VALUES ('1'), ('2');
INSERT INTO accounts (email, note) SELECT 'A' || n, (SELECT string_agg(md5(i::text), '') FROM generate_series(1, 200) i)
  FROM generate_series(1, 3) n;
INSERT INTO accounts_tags VALUES (1, 1), (1, 2), (2, 1);
INSERT INTO roles_users VALUES (1, 1), (1, 1), (NULL, 2);
INSERT INTO events VALUES (1, '2029-01-01', 0.1), (2, '2031-01-01', NULL);
-- Changes
DELETE FROM accounts WHERE id = 1;
UPDATE accounts SET shown = 'private';
UPDATE accounts_tags SET tag_id = 9;
DELETE FROM roles_users WHERE role_id IS NULL;
UPDATE events SET created_at = '2032-01-01' WHERE id = 1;
ALTER TABLE accounts ADD locked boolean NOT NULL DEFAULT false;
DELETE FROM schema_migrations WHERE version = '2';
