package session

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Stored plans depend on these values.
func TestValuesOfRevision0(t *testing.T) {
	const newYork = "SET TIME ZONE 'America/New_York'; "
	for _, c := range []struct{ query, want string }{
		{"SELECT NULL::int <> ALL ('{}'), array_remove(ARRAY[0.00], 0), ARRAY[1.00] @> ARRAY[1.0]", "NULL|{0.00}|false"},
		{"SELECT '[1]'::jsonb || '[2]', round(sqrt(6.25)), div(1999999999999999999, 1000000000000000000)", "[1][2]|2|2"},
		{"SELECT to_char(date '2026-07-01', 'A.D.'), make_timestamptz(2026, 7, 1, 12, 0, 0, '+02')", "A.4.|2026-07-01 14:00:00+00"},
		{"SELECT count(v) FROM string_to_table('a,,b', ',', '') v", "3"},
		{newYork + "SELECT timestamptz '2026-10-26' + interval '1 week'", "2026-11-01 23:00:00-05"},
		{newYork + `SELECT timestamptz '2026-07-01 08:00' = ANY ('{"2026-07-01 08:00"}')`, "false"},
	} {
		got, err := ask(t, c.query, Session{revision0: true})
		if err != nil || !slices.Equal(got, []string{c.want}) {
			t.Errorf("%s: got %q and %v, want %s", c.query, got, err, c.want)
		}
	}
}

func TestJobKeepsItsRevision(t *testing.T) {
	j := newLiveJob(t)
	script := j.source("e", timedColumns) + updating("root int, n bigint") +
		"SELECT round(sqrt(total + 0.25)), count(*) FROM (SELECT sum(v) AS total FROM e GROUP BY k) s GROUP BY 1 " +
		"UNION ALL SELECT -round(sqrt(v + 0.25)), count(*) FROM e GROUP BY 1"
	j.configure = func(s *Session) { s.UseRevision(0) }
	j.add("e", timedRow("a", 6, 1))
	j.start(script, 1)
	j.await("2|1", "-2|1")

	j.configure = nil
	j.start(script, 1)
	j.add("e", timedRow("b", 6, 2))
	j.await("2|2", "-2|2")

	j.start(strings.Replace(script, "'5 ms'", "'6 ms'", 1), 1)
	j.add("e", timedRow("a", 6, 3))
	j.await("2|1", "4|1", "-2|3")
	j.stop()
	if notes := strings.Join(j.notes, "\n"); !strings.Contains(notes, revision0Note) {
		t.Errorf("the notes are %s", notes)
	}
}

func TestStreamInheritsOrder(t *testing.T) {
	j := newLiveJob(t)
	j.start(j.source("e", timedColumns)+"CREATE VIEW ranking AS SELECT k FROM e ORDER BY v DESC;"+updating("s text")+
		"(SELECT k FROM ranking LIMIT 1) UNION ALL SELECT string_agg(k, '') FROM ranking UNION ALL SELECT k || row_number() OVER () FROM ranking", 2)
	j.add("e", timedRow("c", 10, 1), timedRow("a", 50, 2))
	j.await("a", "ac", "a1", "c2")
	j.add("e", timedRow("b", 90, 3))
	j.await("b", "bac", "b1", "a2", "c3")
}

func TestLocalDaysOverStreams(t *testing.T) {
	const header = "SET TIME ZONE 'America/New_York';"
	const columns = "k text, v int, ts timestamptz, WATERMARK FOR ts AS ts"
	for name, c := range map[string]struct {
		query string
		want  []string
	}{
		// Only an interval join can append the rows of an outer join.
		"interval join": {"SELECT a.v, b.v FROM e a LEFT JOIN e b ON a.k = b.k AND b.ts > a.ts AND b.ts <= a.ts + INTERVAL '1' DAY",
			[]string{"0|NULL", "1|NULL", "2|3", "3|NULL"}},
		"frame": {"SELECT v, count(*) OVER (ORDER BY ts RANGE INTERVAL '1' DAY PRECEDING) FROM e", []string{"0|1", "1|2", "2|1", "3|1"}},
	} {
		t.Run(name, func(t *testing.T) {
			j := newLiveJob(t)
			for i, at := range []string{"03-07T12:00", "03-08T11:30", "10-31T12:00", "11-01T12:30", "12-01T00:00"} {
				j.add("e", fmt.Sprintf(`{"k":"a","v":%d,"ts":"2026-%s:00Z"}`, i, at))
			}
			j.start(header+j.source("e", columns+" - INTERVAL '1' SECOND")+appending("a int, b int")+c.query, 1)
			j.await(c.want...)
		})
	}
}
