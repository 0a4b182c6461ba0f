package scheduler

import (
	"reflect"
	"testing"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

func TestReadsSnapshots(t *testing.T) {
	source := func(id flow.OperatorID, unbounded, snapshot bool) *graph.Operator {
		return &graph.Operator{ID: id, Unbounded: unbounded, Impl: &operator.Impl{Source: &operator.SourceImpl{Snapshot: snapshot}}}
	}
	for _, c := range []struct {
		from []flow.OperatorID
		want bool
	}{
		{[]flow.OperatorID{"cdc"}, true},
		{[]flow.OperatorID{"file", "cdc"}, true},
		{[]flow.OperatorID{"cdc", "topic"}, false},
		{[]flow.OperatorID{"topic"}, false},
		{[]flow.OperatorID{"file"}, false},
	} {
		join := &graph.Operator{ID: "join"}
		for _, from := range c.from {
			join.Inputs = append(join.Inputs, graph.Input{Edges: []graph.Edge{{From: from}}})
		}
		g := &graph.Graph{Operators: []*graph.Operator{source("cdc", true, true), source("topic", true, false), source("file", false, false),
			join, {ID: "sink", Inputs: []graph.Input{{Edges: []graph.Edge{{From: "join"}}}}}}}
		if got := readsSnapshots(g, "sink"); got != c.want {
			t.Errorf("a sink of %v: got %v", c.from, got)
		}
	}
}

func TestByEpoch(t *testing.T) {
	got := byEpoch([]checkpoint.Committable{{Epoch: 4, Data: []byte("a")}, {Epoch: 6, Data: []byte("b")}, {Epoch: 6, Data: []byte("c")}})
	want := []operator.Committable{{Epoch: 4, Prepared: [][]byte{[]byte("a")}}, {Epoch: 6, Prepared: [][]byte{[]byte("b"), []byte("c")}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
