package database

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// Views of overlapping windows, and of window functions over long partitions, must equal their queries through restarts.
func TestRandomWindowViews(t *testing.T) {
	for seed, end := seeds("WEIR_RANDOM_VIEWS", 4); seed < end; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { testRandomWindowViews(t, generator{rand.New(rand.NewPCG(seed, 60))}) })
	}
}

func testRandomWindowViews(t *testing.T, g generator) {
	s := newTestServer(t, inMemory(t), func(o *Options) {
		o.testing.checkpointInterval = []time.Duration{time.Millisecond, time.Hour}[g.IntN(2)]
	})
	c := s.connect()
	c.exec(readings + "; CREATE TABLE ledger (id int PRIMARY KEY, amount int)")
	c.exec("INSERT INTO ledger SELECT 2 * n, n % 7 FROM generate_series(1, 100) g (n)")
	windows := fmt.Sprintf("SELECT sensor, window_end, count(*) AS n, %s AS x FROM %s GROUP BY sensor, window_start, window_end",
		g.choose("sum(value)", "count(DISTINCT value)", "array_agg(value ORDER BY value)"),
		g.choose("HOP(readings, at, INTERVAL '2 seconds', INTERVAL '6 seconds')", "HOP(readings, at, INTERVAL '3 seconds', INTERVAL '7 seconds')",
			"CUMULATE(readings, at, INTERVAL '2 seconds', INTERVAL '8 seconds')"))
	running := fmt.Sprintf("SELECT id, %s OVER w AS x, %s AS y FROM ledger WINDOW w AS (ORDER BY id %s)",
		g.choose("sum(amount)", "max(amount)", "lag(amount)"), g.choose("lead(amount, 2) OVER w", "avg(amount) OVER (w RANGE 5 PRECEDING)"),
		g.choose("ASC", "DESC"))
	c.exec(fmt.Sprintf("SET parallelism = %d; CREATE MATERIALIZED VIEW running AS %s", 1+g.IntN(2), running))
	c.exec("CREATE MATERIALIZED VIEW windows AS " + windows + " EMIT ON WINDOW CLOSE")
	at := func(second int) string { return time.Date(2020, 1, 1, 0, 0, second, 0, time.UTC).Format(time.DateTime) }
	for now := 0; now < 40; now += 1 + g.IntN(5) {
		var rows []string
		for range 1 + g.IntN(6) {
			rows = append(rows, fmt.Sprintf("('%s', %d, %s)", at(now+g.IntN(5)), g.IntN(3), g.value()))
		}
		c.exec("INSERT INTO readings VALUES " + strings.Join(rows, ", "))
		c.exec(fmt.Sprintf("DELETE FROM ledger WHERE id = %d; INSERT INTO ledger VALUES (%d, %s) ON CONFLICT (id) DO UPDATE SET amount = 9",
			g.IntN(200), g.IntN(220), g.value()))
		if g.IntN(5) == 0 {
			c = s.restart()
		}
		c.want("TABLE running", slices.Sorted(slices.Values(c.exec(running)))...)
	}
	want := slices.Sorted(slices.Values(c.exec(windows)))
	c.exec(fmt.Sprintf("INSERT INTO readings VALUES ('%s', 0, 0)", at(1000)))
	c.want("TABLE windows", want...)
}
