package join

import (
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/state/memory"
)

// TestJoinSide compares both implementations with a map, for rows that are empty, equal, or larger than a block.
func TestJoinSide(t *testing.T) {
	for _, appendOnly := range []bool{false, true} {
		s, err := openSide(&operator.Context{Operator: "join", State: memory.New(memory.Options{})}, 0, appendOnly)
		if err != nil {
			t.Fatal(err)
		}
		r, model := rand.New(rand.NewPCG(21, 5)), map[string]map[string]int64{}
		for step := range 2000 {
			key := strconv.Itoa(r.IntN(5))
			h := base.HashKey(key)
			if r.IntN(60) == 0 {
				s.clear(h, key)
				delete(model, key)
			} else {
				row := strings.Repeat(strconv.Itoa(r.IntN(3)), []int{0, 1, 300, 3000, 2 * blockBytes}[r.IntN(5)])
				s.add(h, key, row, 1)
				if model[key] == nil {
					model[key] = map[string]int64{}
				}
				model[key][row]++
			}
			got := map[string]int64{}
			s.each(h, key, func(row string, count int64) bool { got[row] += count; return true })
			if !maps.Equal(got, model[key]) || s.has(h, key) != (len(got) > 0) {
				t.Fatalf("appendOnly %t, step %d: %d different rows, want %d", appendOnly, step, len(got), len(model[key]))
			}
		}
		for key := range model {
			s.clear(base.HashKey(key), key)
		}
		if s, ok := s.(*logSide); ok && s.last.Len()+s.full.Len() > 0 {
			t.Errorf("%d and %d blocks are left", s.last.Len(), s.full.Len())
		}
	}
}
