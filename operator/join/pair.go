package join

import (
	"fmt"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
)

// The outlets of all joins, in addition to outlet 0 for the results.
const (
	// LateLeft is the outlet for late records of the left input.
	LateLeft flow.Outlet = 1
	// LateRight is the outlet for late records of the right input.
	LateRight flow.Outlet = 2
)

// Kind is the join type, which determines how unmatched records are handled.
type Kind uint8

const (
	// Inner drops unmatched records.
	Inner Kind = iota
	// Left also emits unmatched records of the left input.
	Left
	// Full also emits unmatched records of both inputs.
	Full
)

// String returns "inner", "left" or "full".
func (k Kind) String() string {
	switch k {
	case Inner:
		return "inner"
	case Left:
		return "left"
	case Full:
		return "full"
	}
	return fmt.Sprintf("kind(%d)", uint8(k))
}

func (k Kind) keepsLeft() bool  { return k != Inner }
func (k Kind) keepsRight() bool { return k == Full }

// Pair is a result of a join: two matching records, or one unmatched record.
type Pair[L, R any] struct {
	Left     L
	Right    R
	HasLeft  bool
	HasRight bool
	// Retract marks the retraction of a pair that was emitted earlier.
	Retract bool
}

func both[L, R any](l L, r R) Pair[L, R] {
	return Pair[L, R]{Left: l, Right: r, HasLeft: true, HasRight: true}
}

func onlyLeft[L, R any](l L) Pair[L, R]  { return Pair[L, R]{Left: l, HasLeft: true} }
func onlyRight[L, R any](r R) Pair[L, R] { return Pair[L, R]{Right: r, HasRight: true} }

// Attrs describes the join for explain.
func (c *Window[K, L, R]) Attrs() []graph.Attr {
	return []graph.Attr{{Key: "join", Value: c.Kind.String()}, {Key: "window", Value: c.Assigner.String()}}
}

// Attrs describes the join for explain.
func (c *Interval[K, L, R]) Attrs() []graph.Attr {
	return []graph.Attr{{Key: "join", Value: Inner.String()}, {Key: "interval", Value: fmt.Sprintf("%v to %v", c.Lower, c.Upper)}}
}

// Attrs describes the join for explain.
func (c *Temporal[K, L, R]) Attrs() []graph.Attr {
	return []graph.Attr{{Key: "join", Value: c.Kind.String()}}
}

// Attrs describes the join for explain.
func (c *Regular[K, L, R]) Attrs() []graph.Attr {
	return []graph.Attr{{Key: "join", Value: c.Kind.String()}}
}
