package stage

import (
	"fmt"
	"slices"
	"testing"

	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state/memory"
)

// benchElements are so many elements of so many keys, as a worker sends them.
func benchElements(b *testing.B, n, keys int) (*translate.Collection, *window.Strategy, []byte) {
	b.Helper()
	in := pairs(b, global)
	st, err := window.Compile(global)
	if err != nil {
		b.Fatal(err)
	}
	var data []byte
	for i := range n {
		data = append(data, element(st, 0, fmt.Sprintf("key%06d", i*7919%keys), "12345678")...)
	}
	return in, st, data
}

const benchCount = 100_000

func per(b *testing.B) {
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/benchCount, "ns/element")
}

// A worker's output is cut into chunks.
func BenchmarkCut(b *testing.B) {
	in, _, data := benchElements(b, benchCount, 1000)
	b.ReportAllocs()
	for b.Loop() {
		c := chunker{coder: in.Windowed}
		if err := c.add(data, func(Chunk) {}); err != nil {
			b.Fatal(err)
		}
	}
	per(b)
}

// keyedOf is the elements as an exchange by key gives them.
func keyedOf(b *testing.B, in *translate.Collection, data []byte, f func(b *flow.Batch[Keyed]) error) (*toKeyed, Chunk) {
	b.Helper()
	o := &toKeyed{coder: in.Windowed, name: "pairs"}
	o.Context = opContext(b)
	if err := o.out.Attach(receiver[Keyed](f)); err != nil {
		b.Fatal(err)
	}
	return o, Chunk{Data: data, Count: benchCount}
}

// Chunks are divided into views, whose keys are hashed.
func BenchmarkByKey(b *testing.B) {
	in, _, data := benchElements(b, benchCount, 1000)
	var hashes []flow.Hash
	o, c := keyedOf(b, in, data, func(k *flow.Batch[Keyed]) error {
		hashes = hashesOf(k, hashes[:0])
		return nil
	})
	one := flow.Batch[Chunk]{Values: []Chunk{c}}
	b.ReportAllocs()
	for b.Loop() {
		if err := o.Receive(&one); err != nil {
			b.Fatal(err)
		}
	}
	per(b)
}

// Elements of few and of many keys are grouped, in a stream and sorted.
func BenchmarkGroup(b *testing.B) {
	for _, keys := range []int{1000, benchCount} {
		in, st, data := benchElements(b, benchCount, keys)
		opt := &Options{}
		opt.EnsureDefaults()
		g := &groupSpec{opt: opt, step: &translate.Step{Name: "group"}, from: in, strategy: st}
		var all []flow.Batch[Keyed]
		o, c := keyedOf(b, in, data, func(k *flow.Batch[Keyed]) error {
			all = append(all, flow.Batch[Keyed]{Values: slices.Clone(k.Values), Hashes: keyOf.Hash(k.Values, nil)})
			return nil
		})
		if err := o.Receive(&flow.Batch[Chunk]{Values: []Chunk{c}}); err != nil {
			b.Fatal(err)
		}
		for name, make := range map[string]func() operator.Operator{
			"stream": func() operator.Operator { return newGrouper(g) }, "sorted": func() operator.Operator { return newSorter(g) },
		} {
			b.Run(fmt.Sprintf("%s/keys=%d", name, keys), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					o := make()
					openWith(b, o, memory.New(memory.Options{}), 256<<20, func(Chunk) {})
					for i := range all {
						if err := o.Inlet(0).(operator.Receiver[Keyed]).Receive(&all[i]); err != nil {
							b.Fatal(err)
						}
					}
					if _, err := o.Watermark(flow.MaxTime); err != nil {
						b.Fatal(err)
					}
					if err := o.Close(); err != nil {
						b.Fatal(err)
					}
				}
				per(b)
			})
		}
	}
}
