package topn

import (
	"math"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
)

// topNSpec configures a [topN].
type topNSpec struct {
	*logical.Rank
	// bounded selects emission at the end of the input.
	bounded bool
	// watermarkKeys, if any, select emission when the watermark closes a partition.
	watermarkKeys []logical.WatermarkKey
	// retracting indicates that the input retracts rows, so a row beyond the limit may enter the result later.
	retracting bool
	// monotonic indicates that each retracted row is replaced by one that sorts earlier, as with a running count in
	// descending order. A row that has been beyond the limit can then only return as a new input row.
	monotonic bool
	// unique indicates that the partition and the sort key contain a unique key of the input, and that no state of the
	// job expires. They then identify the row that a retraction deletes.
	unique bool
}

// noLimit is greater than any rank, and leaves headroom for arithmetic.
const noLimit = math.MaxInt64 / 4

// incremental reports whether the operator emits changes of its result as they happen.
func (s *topNSpec) incremental() bool { return !s.bounded && len(s.watermarkKeys) == 0 }

// limit returns the highest rank in the result.
func (s *topNSpec) limit() int64 {
	if s.Limit == 0 {
		return noLimit
	}
	return min(s.Limit, noLimit)
}

// retention returns the highest rank that is stored.
func (s *topNSpec) retention() int64 {
	switch {
	case !s.retracting:
		return s.limit()
	case s.monotonic:
		// A batch may end between a retraction and its replacement. The reserve fills the vacancy until the next batch.
		return min(2*s.limit()+32, noLimit)
	}
	return noLimit
}

// showsRanks reports whether a row is emitted again when its rank changes within the result.
func (s *topNSpec) showsRanks() bool { return s.incremental() && !s.Unnumbered }

// maxUncountedLimit is the highest limit for which ranks are found by walking a partition from its start. It is part of
// the state format.
const maxUncountedLimit = 128

// counted reports whether the peer keys are also stored in a multiset, which finds any rank in O(log n).
func (s *topNSpec) counted() bool {
	return s.Limit > maxUncountedLimit || s.Limit == 0 && s.incremental()
}

// The names of the table of rows and of that multiset.
const inputState, ranksState = "input", "ranks"

// states returns the operator's states.
func (s *topNSpec) states() []graph.State {
	states := append([]graph.State{opgraph.RowsState(inputState)}, s.formerStates()...)
	if s.counted() {
		states = append(states, ordered.States(ranksState)...)
	}
	if len(s.watermarkKeys) > 0 {
		states = append(states, opgraph.TimerState)
	}
	return states
}
