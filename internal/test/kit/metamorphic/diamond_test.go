package metamorphic

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	process "github.com/weirflow/weir/internal/node"
)

// TestDiamond runs a job whose streams part and meet again, with next to no credit, while epochs
// overtake all the time. Where the streams meet they are read in line: one of them waits there for
// the other, which may in its turn wait for credit of the first.
//
//	n0 ─► n1 ─► n2 ─┐
//	       └────────┴─► n3
func TestDiamond(t *testing.T) {
	p := &Pipeline{Sources: 1, Nodes: []*node{
		{id: 0, op: sourceOp},
		{id: 1, op: mapOp, in: []ref{{0, 0}}, p: [6]int64{3, 1}},
		{id: 2, op: rebalanceOp, in: []ref{{1, 0}}},
		{id: 3, op: unionOp, in: []ref{{2, 0}, {1, 0}}},
	}}
	in := &Input{seed: 1, keys: 10, step: 1, sources: make([][][]Record, 1)}
	for origin := range int32(3) {
		in.sources[0] = append(in.sources[0], in.origin(rand.New(rand.NewPCG(1, uint64(origin))), origin, 200))
	}
	want := p.Eval(in, map[string]int{})
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			c := Config{Parallelism: 3, BatchSize: 1, Credit: 1, Interval: time.Millisecond, Splits: 3, Scheduling: true, Yield: 3, Seed: seed}
			f := Faults{Retain: 1, Lives: []Life{{Config: c, Backend: process.Memory, Memory: 1 << 20, Align: time.Nanosecond}}}
			o, err := Survive(t.Context(), p, in, f, 20*time.Second)
			if err != nil {
				t.Fatal(err)
			}
			if diff := o.Compare(p, want); diff != "" {
				t.Fatal(diff)
			}
		})
	}
}
