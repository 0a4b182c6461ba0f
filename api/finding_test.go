package api_test

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/api"
)

func TestFindings(t *testing.T) {
	const s, minute = 1_000_000, 60_000_000
	at := func(n int, lag func(i int) int64, epoch func(i int) uint64) (points []api.JobPoint) {
		for i := range n {
			p := api.JobPoint{Time: 1e15 + int64(i)*10*s, Attempt: 1, Epoch: epoch(i)}
			if l := lag(i); l >= 0 {
				p.Lag = &l
			}
			points = append(points, p)
		}
		return points
	}
	steady := func(int) int64 { return 20 * s }
	grows := func(i int) int64 { return int64(i) * 5 * s }
	each := func(i int) uint64 { return uint64(i) }
	stuck := func(i int) uint64 { return uint64(min(i, 20)) }
	slow := []line{{name: "read", waits: 0.9}, {name: "check", from: []string{"read"}, busy: 1}}
	fine := []line{{name: "read", busy: 0.1}, {name: "check", from: []string{"read"}, busy: 0.1}}
	late := []line{{name: "orders", watermark: 90 * minute}, {name: "payments", watermark: 85 * minute},
		{name: "join", from: []string{"payments", "orders"}, watermark: 85 * minute}}
	restarts := at(31, steady, each)
	for i := range restarts {
		restarts[i].Attempt, restarts[i].Restarts = uint64(i/10)+1, i/10
	}
	// The job has no event time, and a task is busy all the time.
	loaded := func(change func(i int, p *api.JobPoint)) []api.JobPoint {
		points := at(30, func(int) int64 { return -1 }, each)
		for i := range points {
			points[i].Busiest, points[i].RateOut = 1, 100
			change(i, &points[i])
		}
		return points
	}
	anew := at(31, steady, each)
	anew[0].Attempt, anew[0].Restarts = 7, 6
	for _, c := range []struct {
		name   string
		lines  []line
		points []api.JobPoint
		want   []string
	}{
		{"nothing is known", slow, nil, nil},
		{"all is well", fine, at(30, steady, each), nil},
		{"a backlog is read", slow, at(30, func(i int) int64 { return int64(100-i) * s * 60 }, each), nil},
		{"it falls behind", slow, at(30, grows, each), []string{"slow: Bottleneck: check. The job is falling behind: its event-time lag is 2 min, "}},
		{"no event time", slow, loaded(func(int, *api.JobPoint) {}), []string{"slow: Bottleneck: check. The job has been running at its maximum throughput for at least 4 min"}},
		{"a short burst", slow, loaded(func(i int, p *api.JobPoint) { p.Busiest = float64(i / 28) }), nil},
		{"the backlog shrinks", slow, loaded(func(i int, p *api.JobPoint) { p.BacklogRecords = new(int64(1000 - i)) }), nil},
		{"a source blocks while it waits for input", []line{{name: "read", busy: 1}, {name: "check", from: []string{"read"}}}, loaded(func(int, *api.JobPoint) {}), nil},
		{"an older program hangs before its first checkpoint", slow, loaded(func(_ int, p *api.JobPoint) { p.RateOut, p.Epoch = 0, 0 }), []string{"stalled: Operator check is stalled"}},
		{"it has just begun", slow, at(2, grows, each), nil},
		{"a source is late", late, at(30, steady, each), []string{"held: Source payments holds back the watermark: its event time is 5 min behind"}},
		{"checkpoints end", fine, at(50, steady, stuck), []string{"unsaved: No checkpoint has completed for 4 min"}},
		{"there never were any", fine, at(50, steady, func(int) uint64 { return 0 }), nil},
		{"another job has its name", fine, anew, nil},
		{"it starts again and again", fine, restarts, []string{"restarts: The job has restarted 3 times in 5 min."}},
	} {
		t.Run(c.name, func(t *testing.T) {
			g, stats := drawn(c.lines...)
			g.Diagnose(stats)
			got := api.Findings(stats, c.points)
			if len(got) != len(c.want) {
				t.Fatalf("%+v, want %q", got, c.want)
			}
			for i, f := range got {
				if text := f.Kind + ": " + f.Text; !strings.HasPrefix(text, c.want[i]) || f.Hint == "" {
					t.Errorf("%s\nwant %s", text, c.want[i])
				}
			}
		})
	}
	// One subtask has all the work.
	g, stats := drawn(slow...)
	stats.Operators[1].Parallelism, stats.Operators[1].Busy = 4, 0.25
	g.Diagnose(stats)
	if got := api.Findings(stats, at(30, grows, each)); len(got) != 1 || !strings.Contains(got[0].Hint, "hot keys") {
		t.Errorf("%+v", got)
	}
}
