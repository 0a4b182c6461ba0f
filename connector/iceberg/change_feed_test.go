package iceberg

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

type rideChange struct {
	N        int64     `parquet:"n"`
	Tip      *float64  `parquet:"tip"`
	Type     string    `parquet:"_change_type"`
	Version  int64     `parquet:"_commit_version"`
	Snapshot int64     `parquet:"_commit_snapshot_id"`
	At       time.Time `parquet:"_commit_timestamp"`
}

// pollChanges restores a follower, reads what is new, and returns its next state.
func pollChanges(t *testing.T, location string, state []byte) (_ []rideChange, next []byte, _ error) {
	src := Source[rideChange](location, ChangeFeed(), Follow(time.Hour))
	e, err := src.Enumerator()
	no(t, err)
	defer e.Close()
	no(t, e.Restore(state))
	d, err := e.Discover(t.Context())
	if err != nil {
		return nil, nil, err
	}
	r, err := src.Reader(&operator.ReaderContext{Context: t.Context(), Name: "in", Parallelism: 1, Wake: func() {},
		Now: func() flow.Time { return 0 }, Log: quiet})
	no(t, err)
	defer r.Close()
	ids := map[string]bool{}
	for _, s := range d.Splits {
		no(t, r.Add(s))
		if ids[s.ID] {
			t.Errorf("two splits have the id %s", s.ID)
		}
		ids[s.ID] = true
	}
	var all []rideChange
	for waiting := false; !waiting; {
		var into operator.Records[rideChange]
		status, err := r.Read(&into, 7)
		no(t, err)
		all, waiting = append(all, into.Values...), status.Wait
	}
	next, err = e.Snapshot()
	return all, next, err
}

// TestChangeFeed adds up the changes of random upserts and deletions, which must give the table's rows after every poll.
func TestChangeFeed(t *testing.T) {
	for name, opts := range map[string][]SinkOption{
		"equality":    {Key("n")},
		"positions":   {Key("n"), PositionDeletes()},
		"partitioned": {Key("city", "n"), PartitionBy(Identity("city")), MergeFiles(3)},
	} {
		t.Run(name, func(t *testing.T) {
			r, location := rand.New(rand.NewPCG(36, 5)), t.TempDir()
			j := &sinktest.Job[flow.Change[ride]]{Name: "job"}
			defer j.Stop()
			no(t, j.Start(t.Context(), ChangeSink[ride](location, opts...)))
			var state []byte
			sums := map[string]int{}
			for epoch := range 16 {
				for range 1 + r.IntN(25) {
					change := flow.Change[ride]{Row: rideOf(r.IntN(60)), Kind: flow.UpdatedTo}
					change.Row.Tip = new(r.Float64())
					if r.IntN(4) == 0 {
						change.Kind = flow.Deleted
					}
					no(t, j.Write(change))
				}
				_, err := j.End(t.Context())
				no(t, err)
				if epoch%3 != 1 && epoch < 12 {
					continue
				}
				var changes []rideChange
				changes, state, err = pollChanges(t, location, state)
				no(t, err)
				current := load(t, location)
				for _, c := range changes {
					if s := current.snapshot(c.Snapshot); s == nil || s.Sequence != c.Version || s.Time != c.At.UnixMilli() {
						t.Fatalf("%+v does not describe a snapshot", c)
					}
					sums[fmt.Sprint(c.N, *c.Tip)] += map[string]int{"insert": 1, "delete": -1}[c.Type]
				}
				maps.DeleteFunc(sums, func(_ string, n int) bool { return n == 0 })
				rides, err := read(t, Source[ride](location))
				no(t, err)
				want := map[string]int{}
				for _, ride := range rides {
					want[fmt.Sprint(ride.N, *ride.Tip)]++
				}
				if !maps.Equal(sums, want) {
					t.Fatalf("after commit %d the changes add up to %v, but the table has %v", epoch, sums, want)
				}
			}
		})
	}
}

func TestChangeFeedRejections(t *testing.T) {
	location := t.TempDir()
	j := &sinktest.Job[flow.Change[ride]]{Name: "job"}
	defer j.Stop()
	no(t, j.Start(t.Context(), ChangeSink[ride](location, Key("n"), ExpireAfter(time.Nanosecond))))
	var state []byte
	var err error
	for epoch := 0; epoch < 30 && err == nil; epoch++ {
		no(t, j.Write(flow.Change[ride]{Row: rideOf(1), Kind: flow.UpdatedTo}))
		_, err = j.End(t.Context())
		no(t, err)
		if epoch%2 == 0 {
			_, state, err = pollChanges(t, location, state)
		}
	}
	if err == nil || !strings.Contains(err.Error(), "the rows that it deletes are unknown") {
		t.Errorf("after snapshots have expired, the error is %v", err)
	}
	_, err = Source[rideChange](location, ChangeFeed(), Where(table.Equal("_change_type", "insert"))).Enumerator()
	if err == nil || !strings.Contains(err.Error(), strconv.Quote("_change_type")) {
		t.Errorf("with a condition on a column of the feed, the error is %v", err)
	}
}
