package iceberg

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
)

// TestChanges compares a table of changes with a map, over epochs, restarts and several parts of an epoch.
func TestChanges(t *testing.T) {
	for name, at := range places(t) {
		for merge, by := range map[int][]Partition{100: nil, 2: nil, 3: {Bucket("n", 3)}} {
			r := rand.New(rand.NewPCG(20, uint64(merge)))
			location := at()
			want := map[int64]ride{}
			j := &sinktest.Job[flow.Change[ride]]{Name: "job"}
			no(t, j.Start(t.Context(), ChangeSink[ride](location, Key("n"), PartitionBy(by...), MergeFiles(merge))))
			for epoch := range 12 {
				for range r.IntN(30) {
					c := flow.Change[ride]{Row: rideOf(r.IntN(20))}
					c.Row.City = fmt.Sprint(r.Int())
					c.Kind = flow.UpdatedTo
					if r.IntN(3) == 0 {
						c.Kind = flow.Deleted
					}
					no(t, j.Write(c))
					delete(want, c.Row.N)
					if c.Kind.There() {
						want[c.Row.N] = c.Row
					}
				}
				_, err := j.End(t.Context())
				no(t, err)
				if epoch == 6 {
					no(t, j.Start(t.Context(), ChangeSink[ride](location, Key("n"), MergeFiles(merge))))
				}
			}
			j.Stop()
			got, err := read(t, Source[ride](location))
			no(t, err)
			if len(got) != len(want) {
				t.Errorf("%s: %d rows, and not %d", name, len(got), len(want))
			}
			for _, r := range got {
				if !same(r, want[r.N]) {
					t.Errorf("%s: %+v, and not %+v", name, r, want[r.N])
				}
			}
		}
	}
}

// TestChangesSurvive ends a job of changes anywhere.
func TestChangesSurvive(t *testing.T) {
	location := t.TempDir()
	c, err := named(location, nil)
	no(t, err)
	defer c.Close()
	count := counted(t, Source[ride](location), func() int64 {
		lt, err := c.load(t.Context())
		no(t, err)
		return int64(lt.version)
	})
	sinktest.Survive(t, ChangeSink[ride](location, Key("n"), MergeFiles(3)), 5, func(n int) flow.Change[ride] { return flow.Change[ride]{Row: rideOf(n)} },
		func(c flow.Change[ride]) int { return count(c.Row) })
}

// TestGenerations writes an epoch in several parts, in which rows replace those of the ones before.
func TestGenerations(t *testing.T) {
	location := t.TempDir()
	j := &sinktest.Job[flow.Change[ride]]{Name: "job"}
	no(t, j.Start(t.Context(), ChangeSink[ride](location, Key("n"), PartitionBy(Identity("n")))))
	defer j.Stop()
	big := strings.Repeat("x", lake.GenerationBytes/4)
	for i := range 10 {
		r := rideOf(i % 3)
		r.City = fmt.Sprint(i, big)
		no(t, j.Write(flow.Change[ride]{Row: r, Kind: flow.UpdatedTo}))
	}
	_, err := j.End(t.Context())
	no(t, err)
	got, err := read(t, Source[ride](location))
	no(t, err)
	if len(got) != 3 {
		t.Fatalf("%d rows", len(got))
	}
	for i, r := range got {
		if want := fmt.Sprint([]int{9, 7, 8}[i], "x"); !strings.HasPrefix(r.City, want) {
			t.Errorf("row %d is that of change %.3s", i, r.City)
		}
	}
}

// TestKeyRenamed renames the column of the key while a job writes changes.
func TestKeyRenamed(t *testing.T) {
	location := t.TempDir()
	j := &sinktest.Job[flow.Change[ride]]{Name: "job"}
	no(t, j.Start(t.Context(), ChangeSink[ride](location, Key("n"))))
	defer j.Stop()
	for i := range 4 {
		if i == 1 {
			rename(t, location, 0, "number")
		}
		no(t, j.Write(flow.Change[ride]{Row: rideOf(i % 2)}))
		_, err := j.End(t.Context())
		no(t, err)
	}
	type renamed struct {
		N int64 `parquet:"number"`
	}
	if got, err := readAll(t, Source[renamed](location)); err != nil || len(got) != 2 {
		t.Errorf("%v: %v", got, err)
	}
	no(t, j.Start(t.Context(), ChangeSink[ride](location, Key("n"))))
	no(t, j.Write(flow.Change[ride]{Row: rideOf(0), Kind: flow.Deleted}))
	_, err := j.End(t.Context())
	no(t, err)
	if got, err := readAll(t, Source[renamed](location)); err != nil || !slices.Equal(got, []renamed{{1}}) {
		t.Errorf("after a restart: %v: %v", got, err)
	}
	other := &sinktest.Job[flow.Change[ride]]{Name: "other"}
	defer other.Stop()
	wantStop(t, other.Start(t.Context(), ChangeSink[ride](location, Key("n"), AddColumns())), `renamed to "number"`, "Key includes")
}
