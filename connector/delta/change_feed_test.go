package delta

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/scantest"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake/laketest"
	"github.com/weirflow/weir/table"
)

type rideChange struct {
	N       int64     `parquet:"n"`
	Type    string    `parquet:"_change_type"`
	Version int64     `parquet:"_commit_version"`
	At      time.Time `parquet:"_commit_timestamp"`
}

func wantChanges(t *testing.T, location, want string, opts ...SourceOption) {
	t.Helper()
	all, err := readAll(t, Source[rideChange](location, append(opts, ChangeFeed())...))
	no(t, err)
	var got []string
	for _, c := range all {
		got = append(got, fmt.Sprint(c.Version, " ", c.Type, " ", c.N))
		if time.Since(c.At).Abs() > time.Hour {
			t.Errorf("%v has the wrong commit timestamp", c)
		}
	}
	slices.Sort(got)
	if strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %q", strings.Join(got, ", "), want)
	}
}

// storeChanges writes a file that has the column _change_type into the table's directory.
func (o *owner) storeChanges(kind *string, n ...int64) add {
	type row struct {
		N    int64   `parquet:"n"`
		Type *string `parquet:"_change_type"`
	}
	other, j := newOwner(o.t, o.t.TempDir()), &sinktest.Job[row]{Name: "job"}
	defer j.Stop()
	no(o.t, j.Start(o.t.Context(), Sink[row](other.location)))
	for _, n := range n {
		no(o.t, j.Write(row{n, kind}))
	}
	_, err := j.End(o.t.Context())
	no(o.t, err)
	f := other.latest().ordered()[0]
	data, err := other.Read(o.t.Context(), other.root+"/"+f.Path)
	no(o.t, err)
	f.Path = fmt.Sprintf("changes-%d.parquet", o.latest().Version)
	no(o.t, o.Set(o.t.Context(), o.root+"/"+f.Path, data))
	return f
}

// feedTable has the rows 0 to 3, enables the feed in version 1, and changes rows in each way in the versions 2 to 7.
func feedTable(t *testing.T, location string) *owner {
	o, j := newOwner(t, location), &sinktest.Job[ride]{Name: "job"}
	no(t, j.Start(t.Context(), Sink[ride](o.location)))
	write(t, j, 0, 4, 4)
	j.Stop()
	o.set("delta.enableChangeDataFeed", "true")
	f := o.latest().ordered()[0]
	for _, rows := range [][]uint64{{1}, {1, 3}, {0}} {
		old, vector := remove{logicalFile: f.logicalFile}, laketest.Vector(rows...)
		f.DeletionVector = &deletionVector{StorageType: "i", PathOrInlineDv: encodeZ85(vector), SizeInBytes: int32(len(vector)), Cardinality: int64(len(rows))}
		o.commit(o.line(action{Add: &f}), o.line(action{Remove: &old}))
	}
	next := o.storeChanges(nil, 8, 9)
	o.commit(o.line(action{Remove: &remove{logicalFile: f.logicalFile}}), o.line(action{Add: &next})) // An overwrite.
	o.commit(o.line(action{Remove: &remove{logicalFile: next.logicalFile}}), o.line(action{CDC: new(o.storeChanges(new("update_preimage"), 8))}))
	f.DataChange = false
	o.commit(o.line(action{Add: &f})) // A compaction.
	return o
}

func TestChangeFeed(t *testing.T) {
	for name, place := range places(t) {
		t.Run(name, func(t *testing.T) {
			at := feedTable(t, place()).location
			wantChanges(t, at, "2 delete 1, 3 delete 3, 4 delete 0, 4 insert 1, 4 insert 3", StartingVersion(1), Version(4))
			wantChanges(t, at, "5 delete 1, 5 delete 2, 5 delete 3, 5 insert 8, 5 insert 9, 6 update_preimage 8", StartingVersion(5))
			wantChanges(t, at, "3 insert 0, 3 insert 2", Version(3))
			wantChanges(t, at, "", StartingVersion(8))
			wantChanges(t, at, "4 insert 3, 5 insert 8, 5 insert 9", StartingVersion(1), Where(table.Equal(changeType, inserted), table.Greater("n", 1)))
			wantChanges(t, at, "6 update_preimage 8", StartingVersion(1), Where(table.Equal(changeType, "update_preimage")))
			wantChanges(t, at, "3 delete 3", StartingVersion(1), Where(table.Equal(commitVersion, 3)))
			for start, phrase := range map[int64]string{0: "version 0 of", 9: "the last version to read is 7"} {
				_, err := readAll(t, Source[rideChange](at, ChangeFeed(), StartingVersion(start)))
				wantError(t, err, phrase)
			}
		})
	}
}

func TestChangeFeedScans(t *testing.T) {
	options := map[string]string{"path": feedTable(t, t.TempDir()).location, "read-change-feed": "true", "starting-version": "1"}
	opened, err := Driver().Open(t.Context(), connector.Define("t", table.Schema{}, options))
	no(t, err)
	scantest.Check(t, opened.(connector.TableProvider), scantest.Options{Rounds: 40})

	e, err := opened.Scan([]string{"n"}).Enumerator()
	no(t, err)
	defer e.Close()
	d, err := e.Discover(t.Context())
	ids := map[string]bool{}
	for _, s := range d.Splits {
		ids[s.ID] = true
	}
	no(t, err)
	if len(ids) != 8 || len(d.Splits) != 8 {
		t.Errorf("%d splits have %d ids, want 8", len(d.Splits), len(ids))
	}
	delete(options, "read-change-feed")
	_, err = Driver().Open(t.Context(), connector.Define("t", table.Schema{}, options))
	wantError(t, err, "add 'read-change-feed'")
}

// TestChangeFeedFollowed runs a follower that stays up beside one that is restored before each poll.
func TestChangeFeedFollowed(t *testing.T) {
	for phrase, administer := range map[string]func(*owner){
		"has no change data feed": func(o *owner) {
			o.set("delta.enableChangeDataFeed", "false")
			o.set("delta.enableChangeDataFeed", "true")
		},
		"current partition columns": func(o *owner) {
			o.insert(20, 21)
			o.alter(func(m *metaData) { m.PartitionColumns = []string{"city"} })
		},
		"probably because of VACUUM": func(o *owner) { o.commit(`{"remove":{"path":"vacuumed.parquet","dataChange":true}}`) },
	} {
		o := feedTable(t, t.TempDir())
		r := &reading{location: o.location, version: 1, follow: time.Second, feed: true}
		running := newFinder(r)
		defer running.Close()
		poll := func() ([]file.Find, error) {
			state, err := running.Snapshot()
			no(t, err)
			restored := newFinder(r)
			defer restored.Close()
			no(t, restored.Restore(state))
			a, errA := running.Find(t.Context())
			b, errB := restored.Find(t.Context())
			if (errA == nil) != (errB == nil) || !slices.EqualFunc(a.Files, b.Files, func(a, b file.Find) bool {
				return a.Path == b.Path && string(a.Note) == string(b.Note) && *a.Values[commitTimestamp] == *b.Values[commitTimestamp]
			}) {
				t.Errorf("the running follower has %v, %v, but the restored one has %v, %v", a, errA, b, errB)
			}
			return a.Files, errA
		}
		for _, want := range []int{1, 8, 0} {
			if files, err := poll(); err != nil || len(files) != want {
				t.Errorf("got %d files and the error %v, want %d", len(files), err, want)
			}
		}
		administer(o)
		_, err := poll()
		wantError(t, err, phrase)
	}
}

func TestChangeFeedSkipsMergeWithoutChanges(t *testing.T) {
	o := feedTable(t, t.TempDir())
	old := o.latest().ordered()[0]
	old.DataChange = true
	for _, metric := range []string{`"numTargetRowsUpdated":"0"`, `"numTargetRowsUpdated":"1"`, `"numTargetRowsCopied":"0"`} {
		next := o.storeChanges(nil, 1)
		o.commit(`{"commitInfo":{"operation":"MERGE","operationMetrics":{"numTargetRowsInserted":"0","numTargetRowsDeleted":"0",`+metric+`}}}`,
			o.line(action{Remove: &remove{logicalFile: old.logicalFile}}), o.line(action{Add: &next}))
		old = next
	}
	wantChanges(t, o.location, "10 delete 1, 10 insert 1, 9 delete 1, 9 insert 1", StartingVersion(8))
}
