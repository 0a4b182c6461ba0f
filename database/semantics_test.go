package database

import (
	"slices"
	"testing"
)

// TestResultsOfPostgres runs each query directly and as a view whose input changes.
func TestResultsOfPostgres(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec(`SET TimeZone = 'America/New_York';
		CREATE TABLE t (id int PRIMARY KEY, name text, points int, owner int, skip int[], doc jsonb, day date, term interval);
		INSERT INTO t VALUES (1, 'c', 10, 7, '{}', '{"a":1}', '2026-07-01', '1 month'), (2, 'a', 90, NULL, '{}', '[1]', '2026-10-26', '1 week');
		CREATE VIEW ranking AS SELECT name, points FROM t ORDER BY points DESC;
		CREATE TABLE goals ("Points" int); INSERT INTO goals VALUES (10), (11)`)
	for _, q := range [][]string{
		{"SELECT * FROM ranking LIMIT 2", "a|90", "e|70"},
		{"SELECT name FROM ranking OFFSET 2", "c"},
		{"SELECT string_agg(name, ','), array_agg(points) FROM ranking", "a,e,c|{90,70,10}"},
		{"SELECT row_number() OVER (), name, lag(name) OVER () FROM ranking", "1|a|null", "2|e|a", "3|c|e"},
		{"SELECT ARRAY(SELECT name FROM ranking)", "{a,e,c}"},
		{"SELECT string_agg(name::bytea, ',') FROM ranking", `\x612c652c63`},
		{`SELECT doc || '{"b":2}' FROM t`, `[1, {"b": 2}]`, "null", `{"a": 1, "b": 2}`},
		{"SELECT id FROM t WHERE NOT (owner = ANY (skip))", "1", "2"},
		{`SELECT points FROM t WHERE EXISTS (SELECT 1 FROM goals WHERE "Points" = points)`, "10"},
		{`SELECT "Points" / 10 AS points, count(*) FROM goals GROUP BY points`, "1|2"},
		{`SELECT DISTINCT ON (id) id / 10 AS "ID" FROM t`, "0", "0", "0"},
		{`SELECT -points AS "Points" FROM t ORDER BY points LIMIT 1`, "-10"},
		{"SELECT (day::timestamptz + term)::date FROM t", "2026-08-01", "2026-11-02", "null"},
		{"SELECT extract(epoch FROM date_trunc('day', day))::bigint, day AT TIME ZONE 'Asia/Tokyo' FROM t WHERE id = 1", "1782878400|2026-07-01 13:00:00"},
		{"SELECT g::text FROM t, generate_series(day, day + 7, term) g WHERE id = 2", "2026-10-26 00:00:00-04", "2026-11-02 00:00:00-05"},
		{"SELECT id FROM t WHERE day::timestamptz > now() - interval '90000 days'", "1", "2"},
		{"SELECT json_agg(name) FROM ranking", `["a", "e", "c"]`},
		{"SELECT jsonb_object_agg('last', name) FROM ranking", `{"last": "c"}`},
		{"SELECT sum(CASE WHEN id = 3 THEN 0.001 WHEN id = 1 THEN 0.5 ELSE 1 END) FROM t", "2.5"},
		{"SELECT avg(CASE id WHEN 1 THEN interval '1 month 3 days' ELSE '0' END) FROM (SELECT id FROM t UNION ALL SELECT 9) s", "8 days 06:00:00"},
		{"SELECT trunc(0.29 * power(points::numeric, 2)) FROM t", "1421", "2349", "29"},
	} {
		c.exec("DELETE FROM t WHERE id > 2; INSERT INTO t (id, name, points) VALUES (3, 'z', 99)")
		c.exec("CREATE MATERIALIZED VIEW result AS " + q[0])
		c.exec("DELETE FROM t WHERE id = 3; INSERT INTO t VALUES (4, 'e', 70, NULL, '{1}')")
		c.want(q[0], q[1:]...)
		c.want("SELECT * FROM result", q[1:]...)
		c.exec("DROP MATERIALIZED VIEW result")
	}
	for _, q := range []struct{ text, parameter, want string }{
		{"UPDATE t SET doc = doc || $1 WHERE id = 1 RETURNING doc", `{"a":5}`, `{"a": 5}`},
		{"SELECT count(*) FROM t WHERE owner <> ALL ($1)", "{}", "3"},
		{"SELECT id FROM t WHERE day::timestamptz = ANY ($1)", `{"2026-07-01 00:00"}`, "1"},
		{"SELECT date '2026-07-15' + $1::time", "08:00", "2026-07-15 08:00:00"},
		{"SELECT $1::timestamp - timestamptz '2026-07-15'", "2026-07-15 08:00+00", "08:00:00"},
		{"SELECT 1::numeric(8,2) = ANY ($1)", "{1.001}", "false"},
		{"SELECT date '2026-07-15' - $1 * interval '1 day'", "7", "2026-07-08 00:00:00"},
	} {
		if got := c.exec(q.text, q.parameter); !slices.Equal(got, []string{q.want}) {
			t.Errorf("%s: got %q, want %s", q.text, got, q.want)
		}
	}
	c.fails(`SELECT (SELECT count(*) FILTER (WHERE id > 1) FROM goals) FROM t`, "0A000", "outer query")
	c.fails(`SELECT (SELECT max((SELECT id)) FROM goals) FROM t`, "0A000", "outer query")
}

func TestValuesOfPostgres(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	for _, e := range []struct{ zone, expressions, want string }{
		{"UTC", "coalesce(NULL::numeric(8,2), '0.125'), 1::numeric(8,2) = ANY ('{1.001}'), ARRAY[1::numeric(8,2)] @> '{1.001}'", "0.125|false|false"},
		{"UTC", "ARRAY[date '2026-07-01', timestamp '2026-07-01']::text[]", `{2026-07-01,"2026-07-01 00:00:00"}`},
		{"UTC", "1.2247449::real::numeric, log(exp(10.00)), exp(ln(0.0001))", "1.22474|4.3429448190325183|0.00010000000000000000"},
		{"UTC", "extract(epoch FROM date '2024-02-29'), date_part('julian', timestamp '2026-03-07 12:00')", "1709164800|2461107.5"},
		{"UTC", "to_char(timestamp '1969-12-31 12:00', 'J:TZ')", "2440587:"},
		{"UTC", "justify_days(interval '-1 month +1 hour'), interval '1 month 3 days' / 4", "-1 mons +01:00:00|8 days 06:00:00"},
		{"UTC", `'"a"'::jsonb ->> 0, regexp_replace('ab', '.*', '-', 'g'), regexp_count('ab', '^a*')`, "a|--|1"},
		{"America/New_York", "'2026-07-01' AT TIME ZONE 'UTC', to_jsonb(timestamptz '2026-07-01')", `2026-07-01 04:00:00|"2026-07-01T00:00:00-04:00"`},
		{"Australia/Lord_Howe", "date_trunc('hour', timestamptz '2026-07-01 08:10')::text", "2026-07-01 08:00:00+10:30"},
		{"America/Havana", "age(date '2026-03-08', date '2026-03-07')", "1 day 01:00:00"},
	} {
		c.want("SET TimeZone = '"+e.zone+"'; SELECT "+e.expressions, e.want)
	}
}

func TestReplacementHasTheCurrentRevision(t *testing.T) {
	s := openRevision0(t)
	c := s.connect()
	c.exec("SET TimeZone = 'America/New_York'")
	c.fails("DELETE FROM t; SELECT * FROM typed", "0A000", "earlier release")
	c.exec("CREATE OR REPLACE MATERIALIZED VIEW typed AS SELECT id, round(sqrt(n)) AS root, doc || '[0]' AS doc FROM t")
	c = s.restart()
	c.exec("REFRESH MATERIALIZED VIEW typed FULL")
	c.want("SELECT * FROM typed", "1|3|[1, 0]", "2|3|[2, 0]")
}
