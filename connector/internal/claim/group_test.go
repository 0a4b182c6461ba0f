package claim

import (
	"slices"
	"testing"

	"github.com/weirflow/weir/operator"
)

func TestGroups(t *testing.T) {
	// The data are a job, a subtask and a label.
	decode := func(b []byte) (string, Writer, error) {
		return string(b[2:]), Writer{Origin: Origin{Job: string(b[:1])}, Attempt: 1, Subtask: int(b[1])}, nil
	}
	groups, err := Groups([]operator.Committable{
		{Epoch: 4, Prepared: [][]byte{[]byte("j1a")}},
		{Epoch: 6, Prepared: [][]byte{[]byte("j1c"), nil, []byte("k0x"), []byte("j0b")}},
	}, decode)
	if err != nil || len(groups) != 2 || groups[0].Last() != (Mark{Attempt: 1, Epoch: 6}) {
		t.Fatal(groups, err)
	}
	for now, want := range map[Mark][]string{{Attempt: 1, Epoch: 3}: {"a", "b", "c"}, {Attempt: 1, Epoch: 4}: {"b", "c"}, {Attempt: 2}: nil} {
		got, err := groups[0].Unwritten(func(at Mark) (bool, error) { return now.covers(at), nil })
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("after %v: got %q, %v, want %q", now, got, err, want)
		}
	}
}
