package streamlog

import (
	"cmp"
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/weirflow/weir/streamlog/internal/memstores"
	"github.com/weirflow/weir/streamlog/replica"
)

// TestPlacementLoadOnRaft runs one shard of a cluster with WEIR_STREAM_AGENTS brokers and a bucket, and counts the changes and
// the fragments of its catalog. Its extents are tiny, and each stands for 128 MiB. The default streams.local_size keeps 32.
func TestPlacementLoadOnRaft(t *testing.T) {
	const extentSize = 8 << 10
	for _, size := range strings.Fields(cmp.Or(os.Getenv("WEIR_STREAM_AGENTS"), "1000")) {
		agents, _ := strconv.Atoi(size)
		catalog := new(memstores.Catalog)
		store, err := memstores.Replicated(t, catalog)()
		if err != nil {
			t.Fatal(err)
		}
		o := withBucket(Options{Store: store, ExtentSize: extentSize, LocalBytes: 32 * extentSize})
		o.EnsureDefaults()
		o.testing.pack = o.testing.pack.among(agents)
		r := newRig(t, o)
		r.create("s", 2, nil)
		extents := max(5*o.testing.pack.files/2, 300)
		peak := 0
		for i := range extents {
			r.write(Partition{"s", 0}, strings.Repeat("x", extentSize/2))
			r.write(Partition{"s", 1}, strings.Repeat("y", extentSize/2))
			r.must(r.offload(t.Context()))
			peak = max(peak, catalog.Fragments())
			if i%11 == 0 { // as every 30 s at 50 MB/s
				r.must(errors.Join(r.Maintain(t.Context()), r.offload(t.Context())))
			}
		}
		changes := float64(catalog.Changes()) / float64(extents)
		t.Logf("%d agents: at most %d fragments; %.1f commands for each of %d extents, or %.0f a second at 50 MB/s for each agent",
			agents, agents*peak, changes, extents, changes*float64(agents)*50e6/(128<<20))
		if agents*peak > replica.MaxFragments*3/4 || peak > extents/2 {
			t.Errorf("packs do not bound the fragments: a shard has %d", peak)
		}
	}
}
