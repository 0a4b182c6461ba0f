package scheduler

import (
	"errors"
	"strings"
	"testing"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
)

func TestCheckSQL(t *testing.T) {
	last := &graph.Graph{SQL: &graph.SQL{Plans: []byte("old")}}
	aligned := &checkpoint.Manifest{}
	unaligned := &checkpoint.Manifest{Tasks: []checkpoint.TaskSnapshot{{Channels: []checkpoint.Channel{{Records: 1}}}}}
	for _, c := range []struct {
		plans, base string
		m           *checkpoint.Manifest
		want        string
	}{
		{"old", "", unaligned, ""},
		{"new", "old", aligned, ""},
		{"new", "", aligned, "different SQL"},
		{"new", "older", aligned, "different SQL"},
		{"new", "old", unaligned, "in-flight rows"},
	} {
		err := checkSQL(last, &graph.Graph{SQL: &graph.SQL{Plans: []byte(c.plans), Base: []byte(c.base)}}, c.m)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("plans %q based on %q: got %v, want %q", c.plans, c.base, err, c.want)
		}
	}
}

func TestOnlyReplacedSQLStateIsDropped(t *testing.T) {
	g := &graph.Graph{SQL: &graph.SQL{Dropped: []flow.OperatorID{"group-1"}}}
	res := &checkpoint.Restore{Dropped: []checkpoint.Dropped{{Operator: "group-1"}}}
	if err := checkDropped(g, res); err != nil {
		t.Error(err)
	}
	res.Dropped = append(res.Dropped, checkpoint.Dropped{Operator: "totals"})
	err, ok := errors.AsType[*checkpoint.DroppedStateError](checkDropped(g, res))
	if !ok || len(err.State) != 1 || err.State[0].Operator != "totals" {
		t.Errorf("got %v, want an error about totals alone", err)
	}
}

func TestCopiedSources(t *testing.T) {
	g := &graph.Graph{SQL: &graph.SQL{Copied: map[flow.OperatorID]flow.OperatorID{"new": "old"}}}
	m := &checkpoint.Manifest{
		Sources: []checkpoint.SourceSnapshot{{Operator: "old", Done: true}},
		Tasks:   []checkpoint.TaskSnapshot{{Operators: []checkpoint.OperatorState{{Operator: "old", Items: [][]byte{{7}}}}}},
	}
	got := withCopiedSources(g, withCopiedSources(g, m))
	if len(m.Sources) != 1 || len(m.Tasks[0].Operators) != 1 {
		t.Errorf("the manifest was modified: %+v", m)
	}
	splits := got.Tasks[0].Operators
	if len(got.Sources) != 2 || got.Sources[1].Operator != "new" || !got.Sources[1].Done ||
		len(splits) != 2 || splits[1].Operator != "new" || splits[1].Items[0][0] != 7 {
		t.Errorf("got %+v, want one copy of the source and of its splits", got)
	}
}
