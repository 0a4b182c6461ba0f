package iceberg

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/collect/sinktest"
)

// TestMany makes many snapshots: manifests are merged, and old snapshots expire with their files.
func TestMany(t *testing.T) {
	location := t.TempDir()
	j := &sinktest.Job[ride]{Name: "job"}
	no(t, j.Start(t.Context(), Sink[ride](location)))
	write(t, j, 0, 102, 1)
	lt := load(t, location)
	list, err := lt.manifests(t.Context(), lt.current())
	no(t, err)
	if len(lt.Snapshots) != 102 || len(list) > many {
		t.Errorf("%d snapshots, the newest with %d manifests", len(lt.Snapshots), len(list))
	}
	no(t, j.Start(t.Context(), Sink[ride](location, ExpireAfter(time.Nanosecond))))
	write(t, j, 102, 105, 1)
	j.Stop()
	lt = load(t, location)
	if len(lt.Snapshots) > 2 {
		t.Errorf("%d snapshots are left", len(lt.Snapshots))
	}
	files, err := os.ReadDir(filepath.Join(location, "metadata"))
	no(t, err)
	lists := 0
	for _, f := range files {
		if strings.HasPrefix(f.Name(), "snap-") {
			lists++
		}
	}
	if lists != len(lt.Snapshots) || len(files) > 240 {
		t.Errorf("%d lists and %d files are left of %d snapshots", lists, len(files), len(lt.Snapshots))
	}
	if got, err := read(t, Source[ride](location)); err != nil || !slices.Equal(numbers(got), upTo(105)) {
		t.Errorf("%v: %v", numbers(got), err)
	}
}

// TestRolledBack goes back to a snapshot before files were merged: what the merging has replaced is in use again, and stays when it expires.
func TestRolledBack(t *testing.T) {
	location := t.TempDir()
	j := &sinktest.Job[ride]{Name: "job"}
	no(t, j.Start(t.Context(), Sink[ride](location, MergeFiles(3))))
	write(t, j, 0, 4, 1)
	j.Stop()
	lt := load(t, location)
	merged := lt.current()
	if merged.Summary["operation"] != "replace" {
		t.Fatalf("the newest snapshot is %v", merged.Summary)
	}
	m := *lt.metadata
	m.CurrentSnapshot, m.Refs = merged.Parent, map[string]ref{mainBranch: {Snapshot: *merged.Parent, Type: "branch"}}
	f := &folder{at: location}
	no(t, f.open(t.Context()))
	_, err := f.add(t.Context(), &m, lt.version+1)
	no(t, err)
	again := &sinktest.Job[ride]{Name: "job", Epoch: 3}
	if err := again.Start(t.Context(), Sink[ride](location)); err == nil || !strings.Contains(err.Error(), "under another name") {
		t.Errorf("a savepoint under the old name: %v", err)
	}
	again.Stop()
	other := &sinktest.Job[ride]{Name: "other", Epoch: 3} // from a savepoint
	no(t, other.Start(t.Context(), Sink[ride](location, ExpireAfter(time.Nanosecond))))
	write(t, other, 4, 7, 1)
	other.Stop()
	if got, err := read(t, Source[ride](location)); err != nil || !slices.Equal(numbers(got), upTo(7)) {
		t.Errorf("%v: %v", numbers(got), err)
	}
}

// TestFollowExpired lets snapshots expire between polls. That is harmless only as long as nothing was read.
func TestFollowExpired(t *testing.T) {
	location := t.TempDir()
	j := &sinktest.Job[ride]{Name: "job"}
	no(t, j.Start(t.Context(), Sink[ride](location, ExpireAfter(time.Nanosecond))))
	f := &finder{r: &reading{name: location, follow: time.Second}}
	defer f.Close()
	_, err := f.Find(t.Context())
	no(t, err)
	write(t, j, 0, 4, 1)
	if finds, err := f.Find(t.Context()); err != nil || len(finds.Files) != 4 {
		t.Errorf("%d of 4 files are found: %v", len(finds.Files), err)
	}
	write(t, j, 4, 8, 1)
	j.Stop()
	if _, err := f.Find(t.Context()); !errors.Is(err, ErrConflict) {
		t.Errorf("rows are missing: %v", err)
	}
}

// TestDefaultExpiry checks which tables and which jobs have a limit on the number of snapshots.
func TestDefaultExpiry(t *testing.T) {
	for _, c := range []struct {
		creator, writer string // their options expire-after
		want            int
	}{{"", "", 400}, {"", "never", 0}, {"", "1 day", 0}, {"never", "", 0}, {"1 day", "", 0}} {
		options := map[string]string{"path": t.TempDir()}
		startJob(t, define(options, "n long", "expire-after", c.creator)).appends.Stop()
		writer := startJob(t, define(options, "n long", "expire-after", c.writer)).appends.Committer.(*committer)
		lt := load(t, options["path"])
		for id := range int64(4000) {
			lt.Snapshots = append(lt.Snapshots, snapshot{ID: id, Parent: lt.CurrentSnapshot, Time: id})
			lt.CurrentSnapshot = &id
		}
		do := &change{}
		writer.expire(lt, do, time.UnixMilli(5000))
		if len(do.expired) != c.want || c.want > 0 && slices.Max(do.expired) >= int64(c.want) {
			t.Errorf("%+v: the snapshots %v expire", c, do.expired)
		}
	}
}

// TestRecoveryAfterDefaultExpiry resumes a job whose snapshots another job has expired, and whose commit marker was removed.
func TestRecoveryAfterDefaultExpiry(t *testing.T) {
	location := t.TempDir()
	stopped, busy := &sinktest.Job[ride]{Name: "stopped"}, &sinktest.Job[ride]{Name: "busy"}
	defer stopped.Stop()
	defer busy.Stop()
	no(t, stopped.Start(t.Context(), Sink[ride](location)))
	write(t, stopped, 0, 2, 1)
	stopped.Stop()
	last := load(t, location).current().ID
	editMetadata(t, location, func(m *metadata) { m.Properties = map[string]string{maxSnapshots: "2"} })
	no(t, busy.Start(t.Context(), Sink[ride](location, MergeFiles(2))))
	write(t, busy, 2, 20, 1)
	if lt := load(t, location); len(lt.Snapshots) > 10 || lt.snapshot(last) != nil {
		t.Errorf("%d snapshots remain", len(lt.Snapshots))
	}
	no(t, stopped.Start(t.Context(), Sink[ride](location)))
	write(t, stopped, 20, 21, 1)
	wantRides(t, location, CatalogOption{}, 21)
}
