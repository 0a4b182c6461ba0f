package registry

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
)

func TestStreamCatalog(t *testing.T) {
	r := New()
	apply := func(c Command, want error) {
		t.Helper()
		data, err := Encode(c, 1, "")
		if result := r.Apply(r.Applied()+1, data); err != nil || !errors.Is(result.Err(), want) {
			t.Fatalf("%+v: %v, %+v", c, err, result)
		}
	}
	expect := func(v *View, want string) {
		t.Helper()
		if got := fmt.Sprint(v.StreamCatalog(), slices.Collect(v.Fragments)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	apply(&ChangeStreams{}, ErrConflict)
	apply(&ClaimStreams{ID: "first"}, nil)
	apply(&ChangeStreams{Epoch: 1, Last: 2, Add: []Fragment{{1, []byte{1}}, {2, []byte{2}}}}, nil)
	before := r.View()
	apply(&ClaimStreams{ID: "second"}, nil)
	apply(&ChangeStreams{Epoch: 1, Delete: []uint64{2}}, ErrConflict)
	apply(&ChangeStreams{Epoch: 2, Delete: []uint64{1}}, nil)
	apply(&ChangeStreams{Epoch: 2, Replace: []Fragment{{1, []byte{3}}, {2, []byte{4}}}}, nil)
	apply(&ChangeStreams{Epoch: 2, Add: []Fragment{{3, make([]byte, MaxFragment+1)}}}, ErrLimit)
	expect(before, "{first 1 2} [{1 [1]} {2 [2]}]")

	var stored bytes.Buffer
	snapshot, err := r.Snapshot()
	if err == nil {
		_, err = snapshot.WriteTo(&stored)
	}
	restored := New()
	if err := errors.Join(err, restored.Restore(&stored)); err != nil {
		t.Fatal(err)
	}
	expect(restored.View(), "{first 2 2} [{2 [4]}]")
	if r.Lowered() != 0 {
		t.Error("a cluster with a stream catalog must not be downgraded")
	}
}
