package iceberg

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
)

// liveFiles returns the entries of a table's current snapshot, by their content.
func liveFiles(t *testing.T, location string) map[int32][]entry {
	lt, all := load(t, location), map[int32][]entry{}
	list, err := lt.manifests(t.Context(), lt.current())
	no(t, err)
	for i := range list {
		no(t, lt.entries(t.Context(), &list[i], func(e *entry) error {
			if e.Status != deleted {
				all[e.File.Content] = append(all[e.File.Content], *e)
			}
			return nil
		}))
	}
	return all
}

// TestPositionDeletes compares a table with a model after each commit. The first commits have equality deletes, which the first
// one with the option must convert.
func TestPositionDeletes(t *testing.T) {
	at := places(t)
	for name, c := range map[string]struct {
		place string
		opts  []SinkOption
	}{
		"number":    {"disk", []SinkOption{Key("n")}},
		"string":    {"s3", []SinkOption{Key("city", "n")}},
		"buckets":   {"disk", []SinkOption{Key("n"), PartitionBy(Bucket("n", 3))}},
		"compacted": {"disk", []SinkOption{Key("city", "n"), PartitionBy(Identity("city")), MergeFiles(3)}},
	} {
		t.Run(name, func(t *testing.T) {
			r, location, want := rand.New(rand.NewPCG(36, 6)), at[c.place](), map[int64]ride{}
			j := &sinktest.Job[flow.Change[ride]]{Name: "job"}
			defer j.Stop()
			no(t, j.Start(t.Context(), ChangeSink[ride](location, c.opts...)))
			withPositions := 0
			for epoch := range 14 {
				if epoch == 3 {
					no(t, j.Start(t.Context(), ChangeSink[ride](location, append(c.opts, PositionDeletes())...)))
				}
				for range 1 + r.IntN(40) {
					change := flow.Change[ride]{Row: rideOf(r.IntN(150)), Kind: flow.UpdatedTo}
					change.Row.N, change.Row.Tip = change.Row.N-75, new(r.Float64())
					want[change.Row.N] = change.Row
					if r.IntN(4) == 0 {
						delete(want, change.Row.N)
						change.Kind = flow.Deleted
					}
					no(t, j.Write(change))
				}
				_, err := j.End(t.Context())
				no(t, err)
				got, err := read(t, Source[ride](location))
				no(t, err)
				if len(got) != len(want) || slices.ContainsFunc(got, func(r ride) bool { return !same(r, want[r.N]) }) {
					t.Fatalf("after commit %d the table has the keys %d, want %d", epoch, numbers(got), slices.Sorted(maps.Keys(want)))
				}
				if epoch < 3 {
					continue
				}
				files, stored := liveFiles(t, location), int64(0)
				for _, e := range files[rows] {
					stored += e.File.Records
				}
				withPositions += len(files[positions])
				if len(files[equals]) > 0 || 2*stored > 3*int64(len(want)) {
					t.Fatalf("after commit %d the table has %d equality delete files, and stores %d rows for %d",
						epoch, len(files[equals]), stored, len(want))
				}
			}
			if withPositions == 0 {
				t.Error("no commit had position deletes")
			}
		})
	}
}

// TestPositionDeletesReadFewFiles damages the data files that a commit has no reason to read.
func TestPositionDeletesReadFewFiles(t *testing.T) {
	location := t.TempDir()
	j := &sinktest.Job[flow.Change[ride]]{Name: "job"}
	defer j.Stop()
	no(t, j.Start(t.Context(), ChangeSink[ride](location, Key("n"), PositionDeletes())))
	commit := func(numbers ...int) {
		for _, n := range numbers {
			no(t, j.Write(flow.Change[ride]{Row: rideOf(n), Kind: flow.UpdatedTo}))
		}
		_, err := j.End(t.Context())
		no(t, err)
	}
	commit(1, 2, 3, 4)
	commit(11, 12, 13, 14)
	if operation := load(t, location).current().operation(); operation != "append" {
		t.Errorf("a commit of new keys is an %s", operation)
	}
	middle := liveFiles(t, location)[rows][0].File
	commit(21, 22, 23, 24)
	no(t, os.Truncate(plain(middle.Path), 0))
	commit(1, 24, 99)
	if files := liveFiles(t, location); len(files[positions]) != 2 {
		t.Errorf("there are %d position delete files", len(files[positions]))
	}
	left, _ := filepath.Glob(load(t, location).dataDir() + deletesSuffix + "/*.parquet")
	if len(left) > 0 {
		t.Errorf("the converted files %q remain", left)
	}
}

// TestPositionDeletesInOneCommit replaces rows of the same checkpoint.
func TestPositionDeletesInOneCommit(t *testing.T) {
	location := t.TempDir()
	j := &sinktest.Job[flow.Change[ride]]{Name: "job"}
	defer j.Stop()
	no(t, j.Start(t.Context(), ChangeSink[ride](location, Key("n"), PositionDeletes())))
	big := strings.Repeat("x", lake.GenerationBytes/4)
	for i := range 6 {
		r := rideOf(i % 3)
		r.City = fmt.Sprint(i, big)
		no(t, j.Write(flow.Change[ride]{Row: r, Kind: flow.UpdatedTo}))
	}
	_, err := j.End(t.Context())
	no(t, err)
	got, err := read(t, Source[ride](location))
	no(t, err)
	if len(got) != 3 || got[0].City[0] != '3' || got[1].City[0] != '4' || got[2].City[0] != '5' {
		t.Errorf("the table has the keys %d, or old rows", numbers(got))
	}
	if files := liveFiles(t, location); len(files[equals]) > 0 || len(files[positions]) == 0 {
		t.Errorf("there are %d equality and %d position delete files", len(files[equals]), len(files[positions]))
	}
}
