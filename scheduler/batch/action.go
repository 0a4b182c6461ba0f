package batch

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/shuffle/spill"
)

// Action is an instruction to the caller: one of the types below.
type Action interface {
	fmt.Stringer
	action()
}

// Deploy starts an attempt.
type Deploy struct {
	Unit    flow.TaskID
	Attempt flow.Attempt
	On      Executor
	// Width is the parallelism of the unit's chain.
	Width int
	// Inputs lists the outputs that the attempt reads: for each edge, those of all producers in subtask order, or that
	// of the single producer of a forward exchange.
	Inputs []Source
}

// Source identifies an output and its location.
type Source struct {
	Edge     flow.EdgeID
	Producer int
	Attempt  flow.Attempt
	Node     Node
	// Part is the range of sub-partitions that the consumer reads. If it is empty, the plan determines the range.
	Part spill.Range
}

// Cancel cancels an obsolete attempt. The caller must still report its end.
type Cancel struct {
	Unit    flow.TaskID
	Attempt flow.Attempt
	On      Executor
}

// Drop removes the outputs of an attempt, which are no longer needed.
type Drop struct {
	Unit    flow.TaskID
	Attempt flow.Attempt
	Node    Node
}

// Rerun reports that a finished or running unit will run again. The attempt's pre-committed output must be discarded.
type Rerun struct {
	Unit    flow.TaskID
	Attempt flow.Attempt // the superseded attempt
	Why     string
}

// Lost reports a lost output. Its unit runs again only if the output is needed.
type Lost struct {
	Unit    flow.TaskID
	Attempt flow.Attempt
	Node    Node
	Why     string
}

// Found reports that a lost output is available again, possibly on another node.
type Found struct {
	Unit    flow.TaskID
	Attempt flow.Attempt
	Node    Node
}

// Sized reports the parallelism that was chosen for a chain from the size of its input.
type Sized struct {
	Chain      flow.ChainID
	Width, Max int
	Bytes      int64
	Ranges     []spill.Range
}

// Wait requests a call of [Machine.Due] after a delay.
type Wait struct {
	Unit    flow.TaskID
	Attempt flow.Attempt
	Delay   time.Duration
}

// Commit commits the pre-committed output of all finished attempts, after a delay. The caller then calls
// [Machine.Committed] or [Machine.CommitFailed].
type Commit struct{ After time.Duration }

// End reports that the job and all its attempts have ended.
type End struct{ Cause *flow.Failure }

func (Deploy) action() {}
func (Cancel) action() {}
func (Drop) action()   {}
func (Rerun) action()  {}
func (Lost) action()   {}
func (Found) action()  {}
func (Sized) action()  {}
func (Wait) action()   {}
func (Commit) action() {}
func (End) action()    {}

// String is for scripts and logs, as are the String methods below.
func (a Deploy) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "deploy %s as attempt %d on executor %d", a.Unit, a.Attempt, a.On)
	for i, in := range a.Inputs {
		if i == 0 || in.Edge != a.Inputs[i-1].Edge {
			fmt.Fprintf(&b, "; %s:", in.Edge)
		}
		fmt.Fprintf(&b, " %d@%s", in.Attempt, in.Node)
		if in.Part.Len() > 0 {
			fmt.Fprintf(&b, "%s", in.Part)
		}
	}
	return b.String()
}

func (a Cancel) String() string {
	return fmt.Sprintf("cancel attempt %d of %s on executor %d", a.Attempt, a.Unit, a.On)
}

func (a Drop) String() string {
	return fmt.Sprintf("drop what attempt %d of %s has on %s", a.Attempt, a.Unit, a.Node)
}

func (a Rerun) String() string {
	return fmt.Sprintf("%s runs again after attempt %d: %s", a.Unit, a.Attempt, a.Why)
}

func (a Lost) String() string {
	return fmt.Sprintf("the output of attempt %d of %s on %s is lost: %s", a.Attempt, a.Unit, a.Node, a.Why)
}

func (a Found) String() string {
	return fmt.Sprintf("the output of attempt %d of %s is there, on %s", a.Attempt, a.Unit, a.Node)
}

func (a Sized) String() string {
	return fmt.Sprintf("%s has %d of %d units for %d bytes: %v", a.Chain, a.Width, a.Max, a.Bytes, a.Ranges)
}

func (a Wait) String() string {
	return fmt.Sprintf("wait %s after attempt %d of %s", a.Delay, a.Attempt, a.Unit)
}

func (a Commit) String() string {
	if a.After > 0 {
		return fmt.Sprintf("commit after %s", a.After)
	}
	return "commit"
}

func (a End) String() string {
	if a.Cause != nil {
		return "the job ends: " + a.Cause.Text()
	}
	return "the job ends"
}
