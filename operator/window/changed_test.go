package window

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/memory"
)

// begun has a record of time 3 in windows, gives what is given at time 9, and the state of then.
func begun(t *testing.T, s Spec) (results int, store *memory.Store) {
	t.Helper()
	op, err := NewAggregate(testConfig(s), idAggregator())
	d := newDrive[rec, Result[int, string]](t, op, err)
	send(t, d, rec{Key: 1, At: 3, ID: 7})
	d.watermark(t, 9)
	out, _ := d.out.take()
	return len(out), d.restart(t)
}

// TestOtherWindows: state says of what windows it is, and others are refused.
func TestOtherWindows(t *testing.T) {
	for _, x := range []struct {
		was, is Assigner
		refused string
	}{
		{Tumbling(20 * micro), Tumbling(50 * micro), "are tumbling 50µs, but its state has open windows that are tumbling 20µs"},
		{Tumbling(20 * micro), Tumbling(20 * micro).WithOffset(micro), "offset"},
		{Sliding(20*micro, 5*micro), Sliding(20*micro, 10*micro), "20µs every 5µs"},
		{Count(10), Count(5), "count 10"},
		{Tumbling(20 * micro), Sliding(20*micro, 20*micro), ""},
		{Session(20 * micro), Session(50 * micro), ""},
	} {
		_, store := begun(t, Spec{Assigner: x.was})
		op, err := NewAggregate(testConfig(Spec{Assigner: x.is}), idAggregator())
		if err != nil {
			t.Fatal(err)
		}
		d := newDrive[rec, Result[int, string]](t, op, nil)
		d.ctx.State = store
		switch err := op.Open(d.ctx); {
		case x.refused == "" && err != nil, x.refused != "" && (!errors.Is(err, state.ErrIncompatible) || !strings.Contains(err.Error(), x.refused)):
			t.Errorf("%v after %v: %v", x.is, x.was, err)
		}
	}
}

// TestNoLatenessAnyMore: windows that have given their results while late records were waited for give no others when
// nobody waits any more, and nothing of them is left.
func TestNoLatenessAnyMore(t *testing.T) {
	for _, a := range []Assigner{Tumbling(10 * micro), Sliding(10*micro, 5*micro)} {
		n, store := begun(t, Spec{Assigner: a, Lateness: 20 * micro})
		op, err := NewAggregate(testConfig(Spec{Assigner: a}), idAggregator())
		d := newDriveOn[rec, Result[int, string]](t, op, err, store)
		d.watermark(t, 60)
		if out, _ := d.out.take(); n == 0 || len(out) > 0 || op.(interface{ left() int }).left() != 0 {
			t.Errorf("%v: %d results, then %v, and %d entries are left", a, n, out, op.(interface{ left() int }).left())
		}
	}
}

// TestOneStep: cumulative windows of one step are tumbling ones, and merge nothing.
func TestOneStep(t *testing.T) {
	agg := idAggregator()
	agg.Merge = nil
	op, err := NewAggregate(testConfig(Spec{Assigner: Cumulative(10*micro, 10*micro), Lateness: micro}), agg)
	d := newDrive[rec, Result[int, string]](t, op, err)
	send(t, d, rec{Key: 1, At: 3, ID: 7})
	d.watermark(t, 9)
	if out, _ := d.out.take(); len(out) != 1 {
		t.Error(out)
	}
}

// TestOtherTrigger: what one trigger has kept of a window does not keep the next one from firing.
func TestOtherTrigger(t *testing.T) {
	_, store := begun(t, Spec{Assigner: Global(), Trigger: EveryCount(10)})
	op, err := NewAggregate(testConfig(Spec{Assigner: Global(), Trigger: Every(time.Second)}), idAggregator())
	d := newDriveOn[rec, Result[int, string]](t, op, err, store)
	d.clock(t, flow.Time(1e6))
	send(t, d, rec{Key: 1, At: 12, ID: 8})
	d.clock(t, flow.Time(3e6))
	if out, _ := d.out.take(); len(out) != 1 || out[0].Value != "[7 8]" {
		t.Error(out)
	}
}
