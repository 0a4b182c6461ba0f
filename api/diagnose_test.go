package api_test

import (
	"testing"

	"github.com/weirflow/weir/api"
)

// line is a graph of chains of one operator each, with their figures.
type line struct {
	name        string
	from        []string
	busy, waits float64
	watermark   int64
}

func drawn(lines ...line) (*api.JobGraph, *api.JobStats) {
	g, s := &api.JobGraph{}, &api.JobStats{}
	for _, l := range lines {
		g.Chains = append(g.Chains, api.GraphChain{ID: l.name, Parallelism: 1, Operators: []api.GraphOperator{{ID: l.name, Name: l.name}}})
		for _, f := range l.from {
			g.Exchanges = append(g.Exchanges, api.GraphExchange{Edge: f + l.name, FromChain: f, From: f, ToChain: l.name, To: l.name})
		}
		s.Operators = append(s.Operators, api.OperatorStats{ID: l.name, Name: l.name, Parallelism: 1, Busy: l.busy, Busiest: l.busy, Backpressured: l.waits, Watermark: &l.watermark})
	}
	return g, s
}

func TestDiagnose(t *testing.T) {
	for _, c := range []struct {
		name, slow, held string // held: by whom the last operator's time is
		lines            []line
	}{
		{"nothing waits", "", "", []line{{name: "read", busy: 0.9}, {name: "count", from: []string{"read"}, busy: 0.2}}},
		{"the cause, and not who waits for it", "sum", "", []line{{name: "read", busy: 0.1, waits: 0.9}, {name: "parse", from: []string{"read"}, busy: 0.3, waits: 0.7},
			{name: "sum", from: []string{"parse"}, busy: 1}, {name: "write", from: []string{"sum"}, busy: 0.6}}},
		{"an input that is late", "check", "payments", []line{{name: "orders", waits: 1, watermark: 9}, {name: "payments", busy: 0.1, watermark: 3},
			{name: "check", from: []string{"payments"}, busy: 1, watermark: 3}, {name: "join", from: []string{"orders", "check"}, busy: 0.1, watermark: 3}}},
		{"a producer that is blocked in the middle of a batch", "sum", "", []line{{name: "read", waits: 0.9}, {name: "split", from: []string{"read"}, busy: 1},
			{name: "sum", from: []string{"split"}, busy: 1}}},
		{"one source by two ways", "", "", []line{{name: "read"}, {name: "a", from: []string{"read"}}, {name: "b", from: []string{"read"}}, {name: "join", from: []string{"a", "b"}}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			g, s := drawn(c.lines...)
			g.Diagnose(s)
			for _, o := range s.Operators {
				if o.Bottleneck != (o.ID == c.slow) {
					t.Errorf("%s: bottleneck %v", o.ID, o.Bottleneck)
				}
			}
			if last := s.Operators[len(s.Operators)-1]; last.HeldBy != c.held {
				t.Errorf("%s is held by %q, not %q", last.ID, last.HeldBy, c.held)
			}
		})
	}
}

func TestPointOf(t *testing.T) {
	g, s := drawn(line{name: "read", waits: 0.5}, line{name: "write", from: []string{"read"}, busy: 0.9, watermark: 4_000_000})
	s.Time, s.Attempt = 10_000_000, 1
	s.Operators[0].RecordsOut, s.Operators[1].RecordsIn, s.Operators[1].RateIn = 500, 300, 30
	p := api.PointOf(g, s, nil)
	if p.RateOut != 30 || p.Lag == nil || *p.Lag != 6_000_000 || p.Busiest != 0.9 || p.Backpressured != 0.5 {
		t.Errorf("the first point: %+v", p)
	}
	later := *s
	later.Time += 2_000_000
	later.Operators = append([]api.OperatorStats(nil), s.Operators...)
	later.Operators[0].RecordsOut, later.Operators[1].RecordsIn = 900, 400
	if p := api.PointOf(g, &later, s); p.RateIn != 200 || p.RateOut != 50 {
		t.Errorf("rates since the point before: %+v", p)
	}
	later.Attempt = 2 // its counts begin anew
	if p := api.PointOf(g, &later, s); p.RateOut != 30 {
		t.Errorf("a new attempt: %+v", p)
	}
}
