package api

import "testing"

func TestMergeSumsBacklogsAndCounters(t *testing.T) {
	part := func(backlog *int64, counters map[string]uint64) JobStats {
		return JobStats{Counters: counters, Operators: []OperatorStats{{ID: "in", Parallelism: 1, LateRecords: 1, BadRecords: 2, BacklogRecords: backlog}}}
	}
	first := new(int64(30))
	// The second executor has no split, or is of a release that reports no backlog.
	m := MergeStats([]JobStats{part(first, map[string]uint64{"a": 1}), part(nil, nil), part(new(int64(12)), map[string]uint64{"a": 2, "b": 5})})
	if len(m.Counters) != 2 || m.Counters["a"] != 3 || m.Counters["b"] != 5 || *first != 30 {
		t.Errorf("the counters are %v, and the first backlog is %d", m.Counters, *first)
	}
	p := PointOf(&JobGraph{}, &m, nil)
	if p.BacklogRecords == nil || *p.BacklogRecords != 42 || p.BacklogBytes != nil || p.LateRecords != 3 || p.BadRecords != 6 {
		t.Errorf("the point is %+v", p)
	}
}
