package database

import (
	"bytes"
	"os"
	"testing"

	"github.com/weirflow/weir/internal/test/kit/overlay"
	"github.com/weirflow/weir/internal/test/program"
)

// plants are bugs that the simulations must find.
var plants = []struct{ name, test, file, old, new string }{
	{"sweep the files in the checkpoint of a source", "TestSimulatedBlocks", "file_collector.go", ", except: workersOf(d.catalog())", ""},
	{"expire the rows of a view with its change log", "TestSimulatedBlocks", "retention.go", "last = min(last, o.Since)", ""},
	{"read the rows that a recovery has superseded", "TestSimulatedBlocks", "block_rows.go", "after = max(after, gap.Last)", "after = max(after, gap.After)"},
	{"give up a record whose reference is only partly wanted", "TestSimulatedStreams", "stream_copy.go", "run.Precedes(hold.Wanted)", "run.End <= hold.Wanted[run.Partition]"},
	{"read an index as of an earlier time", "TestRandomTimeTravel", "access.go", " || t.past != nil", ""},
	{"let jobs take checkpoints during the cut of a backup", "TestSimulatedBackups", "backup.go", "b.releaseJobs = release", "defer release()"},
	{"commit between the cuts of the database and the streams", "TestSimulatedBackups", "backup.go", "b.releaseCommits = release", "defer release()"},
	{"delete the files of a backup", "TestSimulatedBackups", "backup.go", "s.backup.postponeDeletions()", ""},
	{"advance a hold before its references are committed", "TestHoldAwaitsUncommittedReferences", "stream_hold.go", " && h.mu.settled >= rows", ""},
	{"reuse the predecessor's base manifest", "TestSimulatedStandbys", "internal/storage/base.go", " || s.marker.Files[name] != key", ""},
	{"read a standby without asking the primary", "TestSimulatedStandbys", "confirm.go", "if c.isCurrent() {", "if c.isCurrent() || c.primary() == nil && c.isLoaded() {"},
	{"let a deposed primary confirm a read", "TestSimulatedStandbys", "standby_feed.go", "err := d.confirmClaim(ctx)", "err := ctx.Err()"},
	{"skip the rest of the log at a promotion", "TestSimulatedStandbys", "internal/storage/log.go", "for s.claim = 0;",
		"if s.step.To.Sequence > 0 { s.next = max(s.next, last+1) }\nfor s.claim = 0;"},
	{"commit during the predecessor's lease", "TestSuccessorOutlastsLease", "confirm.go", "d.server.lease()*11/10", "0"},
}

// TestPlantedBugs checks that the simulations find each bug. Without WEIR_VIEW_PLANTS, it only checks that the bugs can still be planted.
func TestPlantedBugs(t *testing.T) {
	for _, p := range plants {
		t.Run(p.name, func(t *testing.T) {
			patch := overlay.Write(t, p.file, []string{p.old, p.new}, "")
			if os.Getenv("WEIR_VIEW_PLANTS") == "" {
				return
			}
			cmd := program.Go(t.Context(), "test", "-vet=off", "-failfast", "-overlay", patch, "-run", "^"+p.test+"$", ".")
			cmd.Env = append([]string{"WEIR_SCHEDULES=500", "WEIR_BACKUP_SCHEDULES=30", "WEIR_BLOCK_SCHEDULES=500", "WEIR_STANDBY_SCHEDULES=500"}, os.Environ()...)
			out, _ := cmd.CombinedOutput()
			if !bytes.Contains(out, []byte("--- FAIL: "+p.test)) {
				t.Fatalf("the bug was not found:\n%.2000s", out)
			}
			t.Logf("found: %.400q", out)
		})
	}
}
