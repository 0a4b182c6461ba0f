package streamlog

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
)

// The batches of the model are small. These span several groups of a filter, and the keys need several passes.
func TestCompactionOfLargeBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o Options
		o.testing.maxKeys = 500
		r, random := newRig(t, o), rand.New(rand.NewPCG(1, 2))
		p := r.create("s", 1, eager())
		var written []string
		for _, size := range []int{1, 63, 64, 65, 128, 300, 499, 600, 7, 129} {
			for _, value := range numbered(size, 200) {
				written = append(written, fmt.Sprintf("%d=%s", random.IntN(1000), value[:60*random.IntN(4)]))
			}
			r.put(p, written[len(written)-size:]...)
		}
		r.must(r.sealActive(t.Context()))
		r.compactFully()
		var want []string
		for offset, pair := range written {
			key, value, _ := strings.Cut(pair, "=")
			if (value != "" || offset == len(written)-1) && !slices.ContainsFunc(written[offset+1:], func(later string) bool { return strings.HasPrefix(later, key+"=") }) {
				want = append(want, fmt.Sprint(offset, ":", pair))
			}
		}
		r.expectCommitted(p, want...)
	})
}

// BenchmarkCompaction is the case compaction of bench/streams at a quarter of its size, with a quarter of the index.
func BenchmarkCompaction(b *testing.B) {
	const keys, perBatch = 2_500_000, 5000
	must := func(_ any, err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	for range b.N {
		b.StopTimer()
		o := Options{Dir: b.TempDir(), ExtentSize: 32 << 20, MaintenanceInterval: time.Hour}
		o.testing.maxKeys = 6 << 18
		l, err := Open(o)
		must(nil, err)
		must(l.Create(b.Context(), Stream{Name: "s", Partitions: 1, Config: eager()}, false))
		var builder batch.Builder
		record := batch.Record{Key: make([]byte, 8), Value: make([]byte, 32)}
		for version := range 2 {
			for key := version; key < keys; {
				for range perBatch {
					le.PutUint64(record.Key, uint64(key))
					builder.Add(&record)
					key += 1 + version
				}
				must(l.Append(b.Context(), Partition{"s", 0}, builder.Finish(batch.NoProducer)))
			}
		}
		must(nil, l.sealActive(b.Context()))
		before := l.Size(Partition{"s", 0})
		b.SetBytes(before)
		b.StartTimer()
		must(nil, l.Compact(b.Context()))
		b.StopTimer()
		if after := l.Size(Partition{"s", 0}); after > before*68/100 {
			b.Fatalf("%d of %d bytes remain", after, before)
		}
		must(nil, l.Close())
	}
}
