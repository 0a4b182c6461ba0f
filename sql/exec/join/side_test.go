package join

import (
	"fmt"
	"testing"

	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/state/memory"
	"github.com/weirflow/weir/state/rows"
)

func testSide(t *testing.T, input joinInput) (*joinSide, rows.Key) {
	s, err := openSide(&operator.Context{Operator: "join", State: memory.New(memory.Options{})}, 0, input)
	if err != nil {
		t.Fatal(err)
	}
	return s, rows.Key{Hash: base.HashKey("hot"), Key: "hot"}
}

func numberedRow(i int) string { return fmt.Sprintf("%040d", i) }

// TestCostOfHotKey checks that an insertion reads no row, a retraction only its own, and that duplicates take no space.
func TestCostOfHotKey(t *testing.T) {
	const n = 5000
	for _, input := range []joinInput{{}, {appendOnly: true}, {appendOnly: true, distinct: true}} {
		s, k := testSide(t, input)
		for i := range n {
			s.add(k, numberedRow(i), 1)
		}
		if got := s.Stats(); got.Written != n || got.Read > 0 || got.Accesses > 12*n {
			t.Errorf("%+v: inserting %d rows: %+v", input, n, got)
		}
		if input.distinct {
			continue
		}
		for i := range n {
			s.add(k, numberedRow(i%10), 1)
		}
		if got := s.Stats().Written; got > n+maxPlain {
			t.Errorf("%+v: %d duplicates were stored", input, got-n)
		}
		before := s.Stats().Read
		for i := range n {
			s.add(k, numberedRow(i), -1)
		}
		if got := s.Stats().Read - before; got != n && !input.appendOnly {
			t.Errorf("%d retractions have read %d rows", n, got)
		}
	}
}

func TestRowsWithEqualHashes(t *testing.T) {
	seen := map[uint32]string{}
	var first, second string
	for i := 0; first == ""; i++ {
		second = numberedRow(i)
		first = seen[uint32(base.HashKey(second))]
		seen[uint32(base.HashKey(second))] = second
	}
	s, k := testSide(t, joinInput{})
	s.add(k, first, 1)
	s.add(k, second, 1)
	s.add(k, first, -1)
	if s.find(k, first) || s.add(k, second, -1) != (rows.Counts{}) || !s.Empty() {
		t.Errorf("the side has confused %s and %s", first, second)
	}
}
