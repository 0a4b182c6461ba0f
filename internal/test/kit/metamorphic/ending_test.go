package metamorphic

import (
	"math/rand/v2"
	"testing"
	"time"
)

// TestEnding has a source whose only split one subtask reads, while the other has nothing to do. They end one after the
// other. What waits behind them for the end must not be late where it meets a stream that is far ahead.
//
//	n0 ─────────► n3
//	n1 ─► n2 ─────┘
func TestEnding(t *testing.T) {
	p := &Pipeline{Sources: 2, Nodes: []*node{
		{id: 0, op: sourceOp},
		{id: 1, op: sourceOp},
		{id: 2, op: windowOp, in: []ref{{1, 0}}, p: [6]int64{7, 10_000, kindTumbling, 10_000, 0, byProcess}},
		{id: 3, op: temporalJoinOp, in: []ref{{2, 0}, {0, 0}}, p: [6]int64{1, 1_000_000, 0, 0, 0, 1}},
	}}
	in := &Input{seed: 1, keys: 1, step: 10, sources: make([][][]Record, 2)}
	for i, n := range []int{50, 1} {
		in.sources[i] = [][]Record{in.origin(rand.New(rand.NewPCG(1, 1)), int32(i), n)}
	}
	want := p.Eval(in, map[string]int{})
	for seed := range uint64(300) {
		c := Config{Parallelism: 2, BatchSize: 2, Credit: 100, Interval: 100 * time.Microsecond, Splits: 1, Unbounded: 1, Yield: 50, Scheduling: seed%2 == 0, Seed: seed}
		o, err := Run(t.Context(), p, in, c, 20*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		if diff := o.Compare(p, want); diff != "" {
			t.Fatalf("%s%s%s\n%s", p, in, c, diff)
		}
	}
}
