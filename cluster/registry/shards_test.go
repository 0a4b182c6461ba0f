package registry

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/weirflow/weir/api"
)

func TestShards(t *testing.T) {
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
		if got := fmt.Sprint(v.Spread(), v.Shards(), v.FragmentsOf(1), v.FragmentsOf(2), v.CountFragments()); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	add := func(shard int, epoch, sequence uint64) Command {
		return &ChangeShard{shard, sequence, ChangeStreams{Epoch: epoch, Last: 7, Add: []Fragment{{7, []byte{byte(shard)}}}}}
	}
	apply(&RegisterNode{Node: api.Node{ID: "a", Name: "a"}}, nil)
	apply(&RegisterNode{Node: api.Node{ID: "b", Name: "b"}}, nil)
	apply(&ClaimStreams{ID: "root"}, nil)
	if level := snapshotLevel(t, r); level != StreamLevel {
		t.Errorf("the level is %d before the streams are spread", level)
	}
	apply(&SpreadStreams{Shards: 1}, nil)
	apply(&ClaimShard{Shard: 1}, ErrConflict)
	apply(&AssignShard{Shard: 1, Owner: "c"}, ErrNotFound)
	apply(&AssignShard{Shard: MaxShards + 1, Owner: "a"}, ErrLimit)
	for shard := 1; shard <= 2; shard++ {
		apply(&AssignShard{Shard: shard, Owner: "a", Home: "a"}, nil)
		apply(&ClaimShard{shard, "b"}, ErrConflict)
		apply(&ClaimShard{shard, "a"}, nil)
		apply(add(shard, 1, 2), ErrConflict)
		apply(add(shard, 1, 1), nil)
	}
	before := r.View()
	apply(&ChangeShard{1, 2, ChangeStreams{Epoch: 1, Delete: []uint64{7}}}, nil)
	apply(&AssignShard{Shard: 2, Owner: "b", Home: "a"}, nil)
	apply(&ClaimShard{2, "a"}, ErrConflict)
	apply(&ClaimShard{2, "b"}, nil)
	apply(add(2, 1, 2), ErrConflict)
	expect(before, "true [{1 a a 1 7 1} {2 a a 1 7 1}] map[7:[1]] map[7:[2]] 2")

	var stored bytes.Buffer
	snapshot, err := r.Snapshot()
	if err == nil {
		_, err = snapshot.WriteTo(&stored)
	}
	r = New()
	if err := errors.Join(err, r.Restore(&stored)); err != nil {
		t.Fatal(err)
	}
	apply(add(1, 1, 1), nil) // A late repetition must not bring the deleted fragment back.
	expect(r.View(), "true [{1 a a 1 7 2} {2 b a 2 7 0}] map[] map[7:[2]] 1")
	if level := snapshotLevel(t, r); level != ShardLevel {
		t.Errorf("the level is %d", level)
	}
}
