package session

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/parse"
)

// prices has the prices 5 4 2 3 6 1 7 at the minutes 1 to 7.
const prices = `SELECT * FROM (SELECT i, p, TIMESTAMP '2026-01-01' + i * INTERVAL '1' MINUTE AS ts
	FROM unnest(ARRAY[5, 4, 2, 3, 6, 1, 7]) WITH ORDINALITY u (p, i)) t MATCH_RECOGNIZE (`

func TestMatchRecognize(t *testing.T) {
	const (
		span   = "ORDER BY ts MEASURES FIRST(i) AS x, LAST(i) AS y "
		valley = " PATTERN (top down+ up+) DEFINE down AS down.p < PREV(down.p), up AS p > PREV(p)"
	)
	for clause, want := range map[string]string{
		span + "ONE ROW PER MATCH" + valley:                                          "1|5",
		span + "AFTER MATCH SKIP TO NEXT ROW" + valley:                               "1|5 2|5 5|7",
		span + "AFTER MATCH SKIP TO up" + valley:                                     "1|5 5|7",
		span + "AFTER MATCH SKIP TO FIRST down" + valley:                             "1|5 2|5 5|7",
		span + "PATTERN (a b* c) DEFINE c AS c.p > a.p":                              "1|7",
		span + "PATTERN (a b*? c) DEFINE c AS c.p > a.p":                             "1|5 6|7",
		span + "PATTERN (a b{,9} c) WITHIN INTERVAL '3' MINUTE DEFINE c AS p > a.p":  "3|5 6|7",
		span + "PATTERN (a{2,}) DEFINE a AS sum(a.p) <= 10":                          "1|2 3|4 5|6",
		span + "PATTERN (a+) DEFINE a AS LAST(a.p, 1) IS NULL OR a.p < LAST(a.p, 1)": "1|3 4|4 5|6 7|7",
		"ORDER BY ts MEASURES FIRST(down.p, 1) AS a, LAST(up.p, 2) AS b, count(up.*) AS c, array_agg(p) AS d, " +
			"PREV(FIRST(up.p), 2) AS e, MATCH_ROWTIME(ts)::time AS f, max(p) FILTER (WHERE i < 4) AS g" + valley: "2|NULL|2|{5,4,2,3,6}|4|00:05:00|5",
		"PARTITION BY i % 2 ORDER BY p DESC MEASURES b.p AS x, 6 / (a.p - 1) AS y PATTERN (a{3} b??) DEFINE a AS p > 1": "1|NULL|1",
	} {
		q, err := parse.ParseQuery(prices + clause + ") m ORDER BY 1")
		if err != nil {
			t.Fatalf("%s\n%v", clause, err)
		}
		s := Session{}
		s.testing.compiled = roundTrip
		if got, err := ask(t, parse.Print(q), s); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s\ngot %q, %v; want %s", clause, got, err, want)
		}
	}
}

func TestMatchRecognizeErrors(t *testing.T) {
	for clause, want := range map[string]string{
		"PATTERN (a* b?) DEFINE a AS true":                               "empty match",
		"PATTERN (a{3,2}) DEFINE a AS true":                              "invalid quantifier",
		"PATTERN (a{99999999999999999999}) DEFINE a AS true":             "at most 1000000",
		"PATTERN (" + strings.Repeat("a ", 101) + ") DEFINE a AS true":   "more than 100 terms",
		"PATTERN (a | b) DEFINE a AS true":                               "not supported in a pattern",
		"ALL ROWS PER MATCH PATTERN (a) DEFINE a AS true":                "ONE ROW PER MATCH",
		"PATTERN (a) DEFINE a AS z.p > 0":                                "not a variable",
		"PATTERN (a) DEFINE b AS true":                                   "not a variable",
		"PATTERN (a) DEFINE a AS true, a AS false":                       "defined twice",
		"PATTERN (a b) DEFINE b AS sum(a.p + b.p) > 0":                   "same variable",
		"PATTERN (a) DEFINE a AS LAST(p, 101) > 0":                       "from 0 to 100",
		"PATTERN (a) DEFINE a AS LAST(p, -1) > 0":                        "from 0 to 100",
		"PATTERN (a) DEFINE a AS sum(PREV(p)) > 0":                       "cannot be nested",
		"PATTERN (a) DEFINE a AS count(DISTINCT p) > 0":                  "DISTINCT",
		"PATTERN (a) DEFINE a AS p IN (SELECT 1)":                        "subquery",
		"PATTERN (a) WITHIN INTERVAL '1' HOUR DEFINE a AS true":          "ascending timestamp",
		"AFTER MATCH SKIP TO FIRST a PATTERN (a b) DEFINE a AS true":     "first row of a match",
		"AFTER MATCH SKIP TO LAST b PATTERN (a b?) DEFINE b AS b.p > 99": "variable without rows",
	} {
		_, err := ask(t, prices+"ORDER BY i MEASURES 1 AS one "+clause+")", Session{})
		if text := fmt.Sprint(err); !strings.Contains(text, want) || !strings.Contains(text, "line 2, column") {
			t.Errorf("%s\nthe error is %v, want %q with a position", clause, err, want)
		}
	}
}
