package registry

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/weirflow/weir/api"
)

func TestRemoveNode(t *testing.T) {
	r := New()
	refuse := func(c Command, want error) {
		t.Helper()
		data, err := Encode(c, 0, "")
		if err != nil {
			t.Fatal(err)
		}
		if result := r.Apply(r.Applied()+1, data); !errors.Is(result.Err(), want) {
			t.Fatalf("%s: got %v, want %v", c.kind(), result.Err(), want)
		}
	}
	retired := func(want ...api.NodeID) {
		t.Helper()
		if got := slices.Sorted(maps.Keys(r.View().Retired())); !slices.Equal(got, want) {
			t.Fatalf("%v are retired, want %v", got, want)
		}
	}
	old := &RegisterNode{Node: api.Node{ID: "old", Name: "n", Slots: 1}}
	do(t, r, old)
	do(t, r, &SubmitJob{Spec: api.JobSpec{Name: "j", Parallelism: 1}})
	do(t, r, &PutAllocs{Job: "j", At: r.Index(), Place: []api.Alloc{{ID: "j.1", Job: "j", Node: "old", Version: 1, Coordinator: true, Slots: 1, Term: 1}}})
	refuse(&RemoveNode{Node: "old"}, ErrConflict)
	do(t, r, &SetNodeStatus{Node: "old", Status: api.NodeLost})
	retired()
	do(t, r, &RegisterNode{Node: api.Node{ID: "new", Name: "n"}})
	retired("old")
	do(t, r, &SetNodeStatus{Node: "new", Status: api.NodeLost})
	do(t, r, &RemoveNode{Node: "old"})
	do(t, r, &RemoveNode{Node: "unregistered"})
	if level := snapshotLevel(t, r); level != OperationsLevel {
		t.Errorf("the snapshot has level %d, so an older release would drop the tombstones", level)
	}

	var saved bytes.Buffer
	snapshot, err := r.Snapshot()
	if err == nil {
		_, err = snapshot.WriteTo(&saved)
	}
	r = New()
	if err := errors.Join(err, r.Restore(&saved)); err != nil {
		t.Fatal(err)
	}
	retired("old", "unregistered")
	refuse(old, ErrRefused)
	refuse(&SetNodeStatus{Node: "old", Status: api.NodeReady}, ErrRefused)
}
