package graph

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
)

// TestTakes: a sink is refused what it can't take, and the operator is named that would send it, also where others only
// pass it on.
func TestTakes(t *testing.T) {
	build := func(takes, source, made flow.Changes, passes bool) *Graph {
		return &Graph{Operators: []*Operator{
			{ID: "orders", Name: "orders", Kind: KindSource, Outputs: []Output{{Changes: source}}},
			{ID: "others", Name: "others", Kind: KindSource, Outputs: []Output{{Changes: flow.Appends}}},
			{ID: "map", Name: "map", Kind: "map", Inputs: []Input{{Edges: []Edge{{From: "others"}, {From: "orders"}}}}, Outputs: []Output{{Changes: made, Passes: passes}}},
			{ID: "sink", Name: "sink", Kind: KindSink, Inputs: []Input{{Takes: takes, Edges: []Edge{{From: "map"}}}}},
		}}
	}
	for _, c := range []struct {
		takes, source, made flow.Changes
		passes              bool
		cause               string
	}{
		{takes: flow.Appends, source: flow.AllChanges, passes: true, cause: `source "orders"`},
		{takes: flow.Upserts, source: flow.AllChanges, passes: true, cause: `source "orders"`},
		{takes: flow.Appends, source: flow.Appends, made: flow.Upserts, passes: true, cause: `map "map"`},
		{takes: flow.Upserts, source: flow.AllChanges, made: flow.Upserts},
		{takes: flow.AllChanges, source: flow.AllChanges, passes: true},
		{source: flow.AllChanges, passes: true},
		{takes: flow.Appends, source: flow.AllChanges},
		{takes: flow.Appends, passes: true},
	} {
		err := build(c.takes, c.source, c.made, c.passes).Validate()
		if (err == nil) != (c.cause == "") {
			t.Errorf("%+v: %v", c, err)
		} else if err != nil && !strings.Contains(err.Error(), "accepts only "+c.takes.String()+", but "+c.cause) {
			t.Errorf("%+v: %v does not name the cause", c, err)
		}
	}
}
