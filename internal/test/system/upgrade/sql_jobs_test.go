package upgrade

import "fmt"

// sqlJob is an INSERT that a release is killed in. Every query returns two strings, k and v, and k begins with the
// event's key. The query reads the unbounded tables ev, other and rates, or the bounded tables small and slow.
type sqlJob struct {
	name, query string
	sink        string // the options of the target table, by default appendFiles
	source      string // a lake connector, if ev is a table of that kind rather than a folder
	oracle      string // the query that gives the expected rows over bounded input, where that is a different one
}

const (
	appendFiles = `) WITH (connector = 'file', path = 'out/', format = 'json')`
	upsert      = `, PRIMARY KEY (k) NOT ENFORCED) WITH (connector = 'iceberg', path = '` + here + `/out')`
)

func windowed(function, table, sizes string) string {
	return fmt.Sprintf("TABLE(%s(TABLE %s, DESCRIPTOR(at), %s))", function, table, sizes)
}

func windowAggregate(function, table, sizes string) string {
	return `SELECT concat(key, ' ', window_start, ' ', window_end), concat(count(*), ' ', sum(v), ' ', max(v), ' ', count(DISTINCT v % 7))
		FROM ` + windowed(function, table, sizes) + ` GROUP BY key, window_start, window_end`
}

// bounded adds the input rows to a bounded query's result: a job that read its input again would duplicate them.
func bounded(query string) string {
	return query + ` UNION ALL SELECT concat('row ', id), concat(id) FROM slow`
}

const tenSeconds = "INTERVAL '10' SECOND"

var tumbled = windowed("TUMBLE", "ev", tenSeconds)

// sqlJobs covers every stateful SQL operator, and the positions of lake sources.
var sqlJobs = []sqlJob{
	{name: "aggregate", sink: upsert, query: `SELECT concat(key), concat(count(*), ' ', sum(v), ' ', round(avg(v), 3), ' ', min(v), ' ',
		count(DISTINCT v % 50), ' ', sum(v::numeric(12, 2)), ' ', max(at), ' ', max(concat('s', v))) FROM ev GROUP BY key`},
	{name: "aggregate-with-retractions", sink: upsert, query: `SELECT concat(key), concat(min(n), ' ', max(n), ' ', count(DISTINCT n))
		FROM (SELECT key, v % 5, sum(v) AS n FROM ev GROUP BY 1, 2) s GROUP BY key`},
	{name: "grouping-sets", sink: upsert, query: `SELECT concat(key, '/', v % 2), concat(sum(v)) FROM ev WHERE key < 99 GROUP BY ROLLUP (key, v % 2)`},
	{name: "tumble", query: windowAggregate("TUMBLE", "ev", tenSeconds)},
	{name: "hop", query: windowAggregate("HOP", "ev", "INTERVAL '5' SECOND, "+tenSeconds)},
	{name: "session", query: windowAggregate("SESSION", "ev PARTITION BY key", "INTERVAL '2' SECOND")},
	{name: "join", query: `SELECT concat(a.key, ' ', a.id), concat(b.id, ' ', b.at) FROM ev a JOIN other b ON a.v = b.v AND a.key < 99`},
	{name: "outer-join", sink: upsert, query: `SELECT concat(a.key, ' ', a.id), concat(b.n)
		FROM ev a LEFT JOIN (SELECT v, count(*) AS n FROM other GROUP BY v) b ON a.v = b.v`},
	{name: "anti-join", sink: upsert, query: `SELECT concat(key, ' ', id), concat(v) FROM ev a WHERE NOT EXISTS (SELECT 1 FROM other b WHERE a.v = b.v)`},
	{name: "interval-join", query: `SELECT concat(a.key, ' ', a.id), concat(b.id)
		FROM ev a LEFT JOIN other b ON a.key = b.key AND b.at BETWEEN a.at - INTERVAL '1' SECOND AND a.at + INTERVAL '1' SECOND`},
	{name: "window-join", query: `SELECT concat(a.key, ' ', a.id), concat(b.id) FROM ` + tumbled + ` a JOIN ` + windowed("TUMBLE", "other", tenSeconds) +
		` b ON a.key = b.key AND a.v % 5 = b.v % 5 AND a.window_start = b.window_start AND a.window_end = b.window_end`},
	{name: "table-join", query: `SELECT concat(a.key, ' ', a.id), concat(s.id) FROM ev a LEFT JOIN small s ON a.v % 40 = s.id`},
	{name: "temporal-join", query: `SELECT concat(a.key, ' ', a.id), concat(r.v) FROM ev a JOIN rates FOR SYSTEM_TIME AS OF a.at AS r ON a.key = r.key`,
		oracle: `SELECT concat(key, ' ', id), concat(v) FROM (SELECT a.key, a.id, r.v, row_number() OVER (PARTITION BY a.id ORDER BY r.at DESC) AS n
			FROM ev a JOIN other r ON a.key = r.key AND r.at <= a.at) s WHERE n = 1`},
	{name: "extremum-join", sink: upsert, query: `SELECT concat(a.key, ' ', a.id), concat(a.v)
		FROM ev a JOIN (SELECT key, max(v) AS v FROM ev GROUP BY key) m ON a.key = m.key AND a.v = m.v`},
	{name: "top-n", sink: upsert, query: `SELECT concat(key, ' ', n), concat(id)
		FROM (SELECT key, id, row_number() OVER (PARTITION BY key ORDER BY v DESC, id) AS n FROM ev) s WHERE n <= 3`},
	{name: "limit", sink: upsert, query: `SELECT concat(key), concat(sum(v)) FROM ev GROUP BY key ORDER BY sum(v) DESC, key LIMIT 4`},
	{name: "deduplication", sink: upsert, query: `SELECT concat(key, ' ', v % 20), concat(id)
		FROM (SELECT key, id, v, row_number() OVER (PARTITION BY key, v % 20 ORDER BY at) AS n FROM ev) s WHERE n = 1`},
	{name: "window-top-n", query: `SELECT concat(key, ' ', window_end, ' ', n), concat(id)
		FROM (SELECT *, row_number() OVER (PARTITION BY key, window_start, window_end ORDER BY v DESC, id) AS n FROM ` + tumbled + `) s WHERE n <= 2`},
	{name: "window-over", query: `SELECT concat(key, ' ', id), concat(sum(v) OVER (PARTITION BY key, window_start, window_end ORDER BY id)) FROM ` + tumbled},

	{name: "bounded-aggregate", query: bounded(`SELECT concat(id % 7), concat(sum(id), ' ', count(DISTINCT id % 5), ' ', percentile_disc(0.5) WITHIN GROUP (ORDER BY id))
		FROM slow GROUP BY id % 7`)},
	{name: "bounded-distinct", query: bounded(`SELECT concat(k, ' ', i), concat(avg(id * 0.25), ' ', max(concat('s', id)), ' ',
		sum(DISTINCT id % 9 * 1.50), ' ',
		count(DISTINCT id % 9 * 1.50) FILTER (WHERE id < 8), ' ', array_agg(DISTINCT id % 4), ' ', string_agg(concat(id), ',' ORDER BY id))
		FROM (SELECT id, nullif(id % 3, 1) * 0.50 AS k, id % 2 * INTERVAL '1' MONTH AS i FROM slow) s GROUP BY k, i
		UNION ALL SELECT 'all', concat(count(*), ' ', sum(DISTINCT id % 2 * 1.50)) FROM slow`)},
	{name: "bounded-join", query: bounded(`SELECT concat('0 ', a.id), concat(b.id) FROM slow a FULL JOIN slow b ON a.id = 250 - b.id`)},
	{name: "bounded-rank", query: bounded(`SELECT concat('0 ', id), concat(n)
		FROM (SELECT id, row_number() OVER (PARTITION BY id % 7 ORDER BY id) AS n FROM slow) s WHERE n <= 2`)},
	{name: "bounded-over", query: bounded(`SELECT concat('0 ', id), concat(sum(id) OVER (PARTITION BY id % 7 ORDER BY id)) FROM slow`)},

	{name: "iceberg", source: "iceberg", sink: `) WITH (connector = 'iceberg', path = '` + here + `/out')`, query: `SELECT concat(key, ' ', id), concat(v) FROM ev`},
	{name: "delta", source: "delta", sink: `) WITH (connector = 'delta', path = '` + here + `/out')`, query: `SELECT concat(key, ' ', id), concat(v) FROM ev`},
}
