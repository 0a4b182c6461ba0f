package api

import (
	"reflect"
	"testing"
)

func TestMergeCDCStats(t *testing.T) {
	executor := func(orders, customers *CDCStats) JobStats {
		return JobStats{Operators: []OperatorStats{{ID: "orders", Parallelism: 1, CDC: orders}, {ID: "customers", Parallelism: 1, CDC: customers}}}
	}
	first := &CDCStats{RetainedWALBytes: new(int64(4096)), Tables: 5, SnapshotTables: 2, SnapshotReadRows: 30, SnapshotEstimatedRows: 100}
	m := MergeStats([]JobStats{
		executor(first, nil),
		executor(nil, &CDCStats{Lag: 9, RetainedWALBytes: new(int64(1024)), Tables: 1}),
		executor(&CDCStats{Lag: 7, Tables: 5, SnapshotTables: 2, BlockedTables: 1, SnapshotReadRows: 12, SnapshotEstimatedRows: 100}, nil),
	})
	want := &CDCStats{Lag: 7, RetainedWALBytes: new(int64(4096)), Tables: 5, SnapshotTables: 2, BlockedTables: 1, SnapshotReadRows: 42, SnapshotEstimatedRows: 100}
	if got := m.Operators[0].CDC; !reflect.DeepEqual(got, want) || first.SnapshotReadRows != 30 {
		t.Errorf("the merged statistics are %+v, and the first executor's %+v", got, first)
	}
	if p := PointOf(&JobGraph{}, &m, nil); !reflect.DeepEqual([]*int64{p.CDCLag, p.RetainedWALBytes}, []*int64{new(int64(9)), new(int64(4096))}) {
		t.Errorf("the point is %+v", p)
	}
	if p := PointOf(&JobGraph{}, new(executor(nil, nil)), nil); p.CDCLag != nil || p.RetainedWALBytes != nil {
		t.Errorf("the point of a job without CDC sources is %+v", p)
	}
}
