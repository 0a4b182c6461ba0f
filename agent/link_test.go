package agent

import (
	"slices"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
)

// obedient notes how many allocations each order has that it is given.
type obedient struct {
	executorManager
	given []int
}

func (o *obedient) Known([]api.AllocID) {}

func (o *obedient) Apply(allocs []api.Assignment) error {
	o.given = append(o.given, len(allocs))
	return nil
}

// TestLinkAsksForOrdersThatWereLeftOut: two reports say that the agent has some orders. The first is answered with others, the
// second briefly, as the earlier ones hold again. To obey that answer would end all executors.
func TestLinkAsksForOrdersThatWereLeftOut(t *testing.T) {
	runs := &obedient{}
	l, err := newLink(linkOptions{Executors: runs, Clock: func() time.Duration { return time.Second }})
	if err != nil {
		t.Fatal(err)
	}
	const one, two = 11, 22 // sums of orders with so many allocations
	for i, step := range []struct {
		had, sum uint64
		allocs   int
		asks     bool
	}{{0, one, 1, false}, {one, two, 2, false}, {one, one, 0, true}, {two, one, 1, false}, {one, one, 0, false}} {
		seq := uint64(i + 1)
		l.lease.Sent(time.Second, seq)
		l.handleResult(reportResult{seq: seq, had: step.had, orders: &api.Orders{
			Seq: seq, Index: seq, Sum: step.sum, Lease: time.Minute.Microseconds(), Allocs: make([]api.Assignment, step.allocs),
		}})
		asks := len(l.kick) > 0
		if asks {
			<-l.kick
		}
		if asks != step.asks {
			t.Errorf("after answer %d a report is due at once: %t", seq, asks)
		}
	}
	if want := []int{1, 2, 1}; !slices.Equal(runs.given, want) {
		t.Errorf("orders of %v allocations were obeyed, want %v", runs.given, want)
	}
}
