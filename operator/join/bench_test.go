package join

import (
	"testing"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/invariants"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/window"
	"github.com/weirflow/weir/state/memory"
)

type discard struct{ n int }

func (d *discard) Receive(b *flow.Batch[int]) error { d.n += len(b.Values); return nil }

// steady sends batches to a join, of 100 keys: 5000 left records in a second of event time, and a
// right one for each 50 of them; and a watermark behind them.
type steady struct {
	t     testing.TB
	op    operator.Operator
	out   discard
	left  flow.Batch[lrec]
	right flow.Batch[rrec]
	now   flow.Time
}

// benchBatch is the number of left records at a time.
const benchBatch = 1000

func newSteady(t testing.TB, op operator.Operator, err error) *steady {
	s := &steady{t: t, op: op}
	if err == nil {
		err = op.Outlet(0).Attach(&s.out)
	}
	if err == nil {
		err = op.Open(&operator.Context{Operator: "j", BatchSize: 1024, MaxParallelism: 128, KeyGroups: flow.KeyGroupRange{End: 128},
			State: memory.New(memory.Options{}), Metrics: &obs.Operator{}, Task: fakeTask{}})
	}
	if err != nil {
		t.Fatal(err)
	}
	for range 50 { // ten seconds, in which what is kept reaches its size
		s.step()
	}
	if s.out.n == 0 {
		t.Fatal("no record has met another")
	}
	return s
}

func (s *steady) step() {
	s.left.Reset()
	s.right.Reset()
	for i := range benchBatch {
		s.now += 200 // µs
		n := int(s.now / 200)
		s.left.Append(lrec{Key: n * 7919 % 100, At: s.now, ID: i}, s.now)
		if n%50 == 0 {
			s.right.Append(rrec{Key: n / 50 % 100, At: s.now, ID: i}, s.now)
		}
	}
	err := s.op.Inlet(0).(operator.Receiver[lrec]).Receive(&s.left)
	if err == nil {
		err = s.op.Inlet(1).(operator.Receiver[rrec]).Receive(&s.right)
	}
	if err == nil {
		_, err = s.op.Watermark(s.now)
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

func joins(t testing.TB) map[string]*steady {
	ids := func(l lrec, r rrec) int { return l.ID + r.ID }
	interval, err := NewInterval(Interval[int, lrec, rrec]{Keys: testKeys(), Lower: -time.Second}, ids)
	all := map[string]*steady{"interval": newSteady(t, interval, err)}
	win, err := NewWindow(Window[int, lrec, rrec]{Keys: testKeys(), Assigner: window.Tumbling(time.Second)},
		func(_ window.Window, p Pair[lrec, rrec]) int { return p.Left.ID + p.Right.ID })
	all["window"] = newSteady(t, win, err)
	return all
}

func BenchmarkJoin(b *testing.B) {
	for name, s := range joins(b) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				s.step()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/benchBatch, "ns/record")
		})
	}
}

// TestAllocations: what is allocated is the lists of keys as they grow, and nothing for a record.
func TestAllocations(t *testing.T) {
	if invariants.Enabled || invariants.Race {
		t.Skip("only an ordinary build is free of allocations")
	}
	for name, s := range joins(t) {
		if n := testing.AllocsPerRun(50, s.step); n > benchBatch/2 {
			t.Errorf("%s: %v allocations for %d records", name, n, benchBatch)
		}
	}
}
