package place

import (
	"fmt"
	"testing"

	"github.com/weirflow/weir/api"
)

func thousand() []Node {
	nodes := make([]Node, 1000)
	for i := range nodes {
		nodes[i] = Node{ID: api.NodeID(fmt.Sprintf("n%04d", i)), Zone: fmt.Sprint("z", i%3), Free: 10}
	}
	return nodes
}

// BenchmarkPlace gives 10,000 slots on 1,000 nodes away, to few jobs or to many.
func BenchmarkPlace(b *testing.B) {
	for _, policy := range []Policy{Spread, Pack, Zone} {
		for _, jobs := range []int{1, 100, 10_000} {
			b.Run(fmt.Sprintf("policy=%s/jobs=%d", policy, jobs), func(b *testing.B) {
				nodes := thousand()
				b.ReportAllocs()
				for b.Loop() {
					f := NewFleet(nodes)
					for range jobs {
						p := f.Place(Job{Slots: 10_000 / jobs, Policy: policy})
						if !p.Fits {
							b.Fatal(p.Reason)
						}
						for _, s := range p.Start {
							f.Take(s.Node, s.Slots)
						}
					}
				}
			})
		}
	}
}
