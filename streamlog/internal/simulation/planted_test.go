package simulation

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/weirflow/weir/internal/test/kit/overlay"
	"github.com/weirflow/weir/internal/test/program"
)

// plant replaces text in a file of streamlog.
type plant struct{ name, file, old, new string }

var plants = []plant{
	{"acknowledge after one replica", "replica/write.go", "for w.countSynced(end) < quorum", "for w.countSynced(end) < 1"},
	{"count a reply for an earlier fragment", "replica/write.go", " || r.request.Fragment != w.current.id", ""},
	{"confirm without a sync", "replica/disk.go", "handle.SyncData(), ", ""},
	{"create without syncing the directory", "replica/disk.go", "errors.Join(d.write(r), d.dir.Sync())", "d.write(r)"},
	{"forget the epoch at a restart", "replica/disk.go", "epoch = le.Uint64(data)", "epoch = 0"},
	{"accept an old epoch", "replica/disk.go", "case r.Epoch < d.fence.epoch:", "case false:"},
	{"take a lost replica for an empty one", "replica/disk.go", "r.Position\n\tout.Condition = damaged", "r.Position\n\tout.Condition = intact"},
	{"take a damaged last entry for an interrupted one", "replica/disk.go", "out.Condition = torn", "out.Condition = intact"},
	{"fence only one replica", "replica/recover.go", "> len(f.Nodes)-quorum", "> 0"},
	{"never accept torn replicas", "replica/recover.go", "damaged) < quorum", "damaged) < 0"},
	{"close without a second copy", "replica/recover.go", "ends[len(ends)-quorum]", "ends[len(ends)-1]"},
	{"discard what only one replica has", "replica/recover.go", "if longest > common {", "if false {"},
	{"delete a replica that is being created", "replica/repair.go", "f == nil && r.mu.held[id] > 0 || ", ""},
	{"move without copying", "replica/repair.go", "moved.Nodes[len(moved.Nodes)-1]", "moved.Nodes[0]"},
	{"never scrub", "replica/repair.go", "if len(due) > 0 {", "if false {"},
	{"share a directory between shards", "replica/disk_shards.go", "d.dir.Join(shardDirName(shard))", "d.dir.Path"},
	{"create the directory of a shard without a sync", "replica/disk.go", ", parent.Sync()", ""},
	{"confirm an epoch with one disk", "replica/confirm.go", "confirmed < quorum", "confirmed < 1"},
	{"confirm an epoch with a closed fragment", "replica/write.go", "delete(w.mu.writing, w.current.id)", ""},
	{"upload without checking the epoch", "bucketstore/store.go", "s.each(s.Confirm, func", "s.each(func"},
	{"trust a forgetful bucket", "bucketstore/store.go", "size, err := s.bucket.Size(ctx, name)", "size, err := int64(len(data)), error(nil)"},
	{"adopt late uploads", "bucketstore/layout.go", "p.epoch == epoch", "p.epoch <= epoch"},
	{"delete the objects of epochs", "bucketstore/recover.go", "strings.HasPrefix(name, manifestDir)", "strings.HasPrefix(name, manifestDir) || name > epochDir && name < numbered(epochDir, s.epoch)"},

	{"read beyond the last stable offset", "read.go", "c.limit = c.stable", "c.limit = p.End"},
	{"take an abort for a commit", "txn_partition.go", "if op.kind == kindAbort {", "if false {"},
	{"forget aborted transactions at a restart", "snapshot.go", "len(p.txns.Open)+len(p.txns.Aborted) > 0", "len(p.txns.Open) > 0"},
	{"commit the offsets of an aborted transaction", "txn_table.go", "c.Status.State == TxnCommitted)", "true)"},
	{"accept a fenced producer", "txn_table.go", "case t.Status.Producer != by.ProducerEpoch:", "case false:"},
	{"accept a write outside a transaction", "txn_table.go", "case !mayBegin && (!open || added != nil):", "case false:"},
	{"keep the epoch at a timeout", "txn_coordinator.go", "t.Status.Producer, true}", "t.Status.Producer, false}"},

	{"compact undecided records", "compact_plan.go", "sealedEnd := p.stable()", "sealedEnd := p.End"},
	{"let an aborted record supersede", "compact.go", " || c.aborted.contain(b) {", " {"},
	{"keep aborted records without their marker", "compact.go", "case b.Control(), p.cursor.aborted.contain(b):", "case b.Control():"},
	{"keep the value of a deleted key", "compact.go", "superseded = p.keys.contains(records)", "superseded = 0"},
	{"remove tombstones at once", "compact_plan.go", "now-st.policy.tombstoneMillis", "now"},
	{"compact a pinned version", "compact_plan.go", "pinned := st.pinnedTime(now)", "pinned := now"},

	{"forget aborted transactions when records are deleted", "state.go", "s.forgetAborted(p, p.Start)", "s.forgetAborted(p, p.End)"},
	{"fail a read whose file is deleted", "read.go", "err != nil && !errors.Is(err, errReplaced)", "err != nil"},
	{"list a transaction whose marker was removed", "read.go", " || !c.compactedSince()", " || true"},

	{"forget the references at a restart", "snapshot.go", "Packs: from.Packs", "Packs: nil"},
	{"drop the rest of a compacted reference", "compact_write.go", "Packs: w.cuts.change()", "Packs: nil"},
	{"take packed output of compaction for its input", "closed.go", "file < r.File {", "file != newestFile {"},
}

// TestPlantedBugs checks that the simulations find each bug. Without WEIR_STREAM_PLANTS, it only checks that the bugs
// can still be planted.
func TestPlantedBugs(t *testing.T) {
	for _, p := range plants {
		t.Run(p.name, func(t *testing.T) { p.check(t, filepath.Dir(p.file), "^TestSimulation$") })
	}
	for _, p := range shardPlants {
		t.Run("shards/"+p.name, func(t *testing.T) { p.check(t, ".", "^TestShardSimulation$") })
	}
}

func (p plant) check(t *testing.T, dir, test string) {
	patch := overlay.Write(t, filepath.Join("../..", p.file), []string{p.old, p.new}, "")
	if os.Getenv("WEIR_STREAM_PLANTS") == "" {
		return
	}
	cmd := program.Go(t.Context(), "test", "-vet=off", "-overlay", patch, "-run", test, filepath.Join("../..", dir))
	cmd.Env = append([]string{"WEIR_STREAM_SCHEDULES=10000"}, os.Environ()...)
	out, _ := cmd.CombinedOutput()
	found := regexp.MustCompile(`(seed=\d+).*\n.*VIOLATION(.*)`).FindSubmatch(out)
	if found == nil {
		t.Fatalf("the bug was not found:\n%.2000s", out)
	}
	t.Logf("found with %s%.200s", found[1], found[2])
}
