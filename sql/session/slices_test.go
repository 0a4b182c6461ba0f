package session

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/session/host"
)

// A row that is late for two of its three windows is counted twice, and belongs to the third, across a rescaling.
func TestSlicesTakePartlyLateRows(t *testing.T) {
	j := newLiveJob(t)
	text := j.source("e", timedColumns) + appending("w timestamp, total bigint") +
		"SELECT window_end, sum(v) FROM HOP(e, ts, INTERVAL '10' SECOND, INTERVAL '25' SECOND) GROUP BY k, window_start, window_end"
	j.add("e", timedRow("a", 1, 11), timedRow("a", 10, 17), timedRow("a", 100, 27))
	j.start(text, 2)
	j.await("00:00:15|1", "00:00:25|11")
	j.start(text, 3)
	j.add("e", timedRow("a", 1000, 12), timedRow("z", 0, 100))
	j.await("00:00:15|1", "00:00:25|11", "00:00:35|1111", "00:00:45|100")
	j.stop()
	if !slices.ContainsFunc(j.notes, func(note string) bool { return strings.Contains(note, "2 late rows") }) {
		t.Errorf("the notes are %q, want 2 late rows", j.notes)
	}
}

func TestNoSlicesWhileADowngradeIsPossible(t *testing.T) {
	q := jobSQL{compile: func(compile.Options) (*physical.Plan, error) {
		return &physical.Plan{Operators: []*physical.Operator{{Sliced: true}, {Blocks: true}}}, nil
	}}
	for _, possible := range []bool{false, true} {
		p, err := q.restorable(host.State{ExportRows: func() bool { return possible }}).plan(compile.Options{})
		if err != nil || p.Operators[0].Sliced == possible || p.Operators[1].Blocks == possible {
			t.Errorf("a downgrade is possible: %t, and so are slices or blocks: %v", possible, err)
		}
	}
}
