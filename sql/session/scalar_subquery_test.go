package session

import "testing"

// An operator that uses the value of a subquery is not merged with its counterpart in that subquery.
func TestSubqueryWithTheSameOperators(t *testing.T) {
	const with = "WITH t AS (SELECT n % 2 AS k, n AS v FROM generate_series(1, 6) g (n)) "
	for query, want := range map[string]string{
		"SELECT (SELECT (SELECT (SELECT 1)))":                                                                                       "1",
		with + "SELECT sum(abs(v - (SELECT max(v) FROM t))) FROM t":                                                                 "15",
		with + "SELECT count(*) FILTER (WHERE v > (SELECT avg(v) FROM t)) FROM t":                                                   "3",
		with + "SELECT max(v) + 1 FROM t WHERE v < (SELECT max(v - (SELECT min(v) FROM t)) FROM t)":                                 "5",
		with + "SELECT sum(v + (SELECT max(s) FROM (SELECT sum(v) AS s FROM t GROUP BY k) g)) FROM t GROUP BY k ORDER BY 1 LIMIT 1": "45",
	} {
		if got := explained(t, &Session{}, query); got != want {
			t.Errorf("%s\ngot %s, want %s", query, got, want)
		}
	}
}
