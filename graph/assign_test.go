package graph

import "testing"

// An operator that is renamed keeps its derived id, and those downstream of it, if IDName is its previous name.
func TestIDName(t *testing.T) {
	ids := func(name, idName string) [2]string {
		g := &Graph{Operators: []*Operator{
			{ID: "a", Kind: KindSource, Name: name, IDName: idName, Outputs: []Output{{}}},
			{ID: "b", Kind: KindSink, Name: "out", Inputs: []Input{{Edges: []Edge{{From: "a"}}}}},
		}}
		if err := g.AssignIDs(); err != nil {
			t.Fatal(err)
		}
		return [2]string{string(g.Operators[0].ID), string(g.Operators[1].ID)}
	}
	before := ids("old", "")
	if got := ids("new", "old"); got != before {
		t.Errorf("with IDName the ids are %v, want %v", got, before)
	}
	if got := ids("new", ""); got[0] == before[0] || got[1] == before[1] {
		t.Errorf("without IDName the ids are still %v", got)
	}
}
