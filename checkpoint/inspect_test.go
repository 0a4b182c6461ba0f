package checkpoint

import (
	"fmt"
	"strings"

	"github.com/weirflow/weir/flow"
)

// Blocked reports whether channel must not be read.
func (a *Aligner) Blocked(channel int) bool { return a.inputs[channel].blocked }

// Aligning is the barrier that some channels have delivered and others have not;
// false if there is none.
func (a *Aligner) Aligning() (flow.Barrier, bool) { return a.current, a.current.Epoch != 0 }

// Capturing is the barrier of the epoch that has overtaken records which are still
// coming; false if there is none.
func (a *Aligner) Capturing() (flow.Barrier, bool) { return a.capturing, a.capturing.Epoch != 0 }

// Done reports whether the coordinator has nothing more to say.
func (c *Coordinator) Done() bool { return c.complete || c.closed && len(c.inFlight) == 0 }

// Describe prints the coordinator for scripts: a line for the whole, a line for each
// epoch in flight.
func (c *Coordinator) Describe() string {
	var b strings.Builder
	state := "idle"
	switch {
	case c.complete:
		state = "complete"
	case c.closed:
		state = "closed"
	case !c.started:
		state = "not started"
	case len(c.inFlight) > 0:
		state = "in flight"
	}
	fmt.Fprintf(&b, "%s, next=%d committed=%d aborts=%d", state, c.next, c.committed, c.aborts)
	for k, w := range c.want {
		if w {
			fmt.Fprintf(&b, " want=%s", flow.BarrierKind(k))
		}
	}
	b.WriteByte('\n')
	for _, e := range c.inFlight {
		switch {
		case e.committing:
			fmt.Fprintf(&b, "  %s: committing\n", e.barrier)
		case e.missing == 0:
			fmt.Fprintf(&b, "  %s: acknowledged by all\n", e.barrier)
		default:
			fmt.Fprintf(&b, "  %s: waiting for %s\n", e.barrier, joinTasks(c.missing(e)))
		}
	}
	return b.String()
}

// Len is the number of committables that wait.
func (p *Prepared) Len() int { return len(p.pending) }
