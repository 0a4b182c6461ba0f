package delta

import (
	"context"
	"errors"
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
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

type item struct {
	Shop  string `parquet:"shop"`
	ID    int64  `parquet:"id"`
	Value string `parquet:"value"`
}

// upserter drives a changelog sink, and models its table.
type upserter struct {
	*owner
	job  *sinktest.Job[flow.Change[item]]
	want map[int64]item
}

func newUpserter(t *testing.T, location string, opts ...SinkOption) *upserter {
	u := &upserter{newOwner(t, location), &sinktest.Job[flow.Change[item]]{Name: "job"}, map[int64]item{}}
	t.Cleanup(func() { u.job.Stop() })
	u.start(opts...)
	return u
}

func (u *upserter) start(opts ...SinkOption) {
	u.t.Helper()
	no(u.t, u.job.Start(u.t.Context(), ChangeSink[item](u.location, append(opts, Key("shop", "id"))...)))
}

// put writes a row, or its deletion if the value is empty.
func (u *upserter) put(id int64, value string) {
	c := flow.Change[item]{Kind: flow.UpdatedTo, Row: item{[]string{"a", "b/c"}[id%2], id, value}}
	u.want[id] = c.Row
	if value == "" {
		c.Kind = flow.Deleted
		delete(u.want, id)
	}
	no(u.t, u.job.Write(c))
}

func (u *upserter) end() {
	u.t.Helper()
	_, err := u.job.End(u.t.Context())
	no(u.t, err)
}

func (u *upserter) check() {
	u.t.Helper()
	got, err := readAll(u.t, Source[item](u.location))
	no(u.t, err)
	byID := func(a, b item) int { return int(a.ID - b.ID) }
	slices.SortFunc(got, byID)
	if want := slices.SortedFunc(maps.Values(u.want), byID); !slices.Equal(got, want) {
		u.t.Fatalf("the table has %.30v\nwant %.30v", got, want)
	}
}

type itemChange struct {
	item
	Type    string `parquet:"_change_type"`
	Version int64  `parquet:"_commit_version"`
}

// changes returns the change data feed from a version on.
func (u *upserter) changes(from version) (all []string) {
	got, err := readAll(u.t, Source[itemChange](u.location, ChangeFeed(), StartingVersion(from)))
	no(u.t, err)
	for _, c := range got {
		all = append(all, fmt.Sprint(c.ID, " ", c.Type, " ", c.Value))
	}
	slices.Sort(all)
	return all
}

// TestChanges compares a table and its change data feed with a map, over checkpoints and restarts.
func TestChanges(t *testing.T) {
	for place, at := range places(t) {
		for name, opts := range map[string][]SinkOption{
			"vectors":             {MergeFiles(3)},
			"copy-on-write":       {Property(vectorsProperty, "false"), PartitionBy("shop")},
			"mapped":              {Property(mappingProperty, "id"), PartitionBy("shop"), MergeFiles(2)},
			"partition not a key": {PartitionBy("value")},
		} {
			if place != "disk" && name != "mapped" {
				continue
			}
			t.Run(place+"/"+name, func(t *testing.T) {
				opts, r := append(opts, Property(feedProperty, "true")), rand.New(rand.NewPCG(1, 2))
				u, vectors := newUpserter(t, at(), opts...), 0
				for epoch := range 14 {
					before, from := maps.Clone(u.want), u.latest().Version+1
					touched := map[int64]bool{}
					for range map[bool]int{true: 200, false: 1 + r.IntN(12)}[epoch == 0] {
						id := r.Int64N(100)
						u.put(id, []string{"", "x", "y", "z"}[r.IntN(4)])
						touched[id] = true
					}
					u.end()
					u.check()
					var want []string
					for id := range touched {
						switch was, now := before[id].Value, u.want[id].Value; {
						case was != "" && now != "":
							want = append(want, fmt.Sprint(id, " update_preimage ", was), fmt.Sprint(id, " update_postimage ", now))
						case was != "":
							want = append(want, fmt.Sprint(id, " delete ", was))
						case now != "":
							want = append(want, fmt.Sprint(id, " insert ", now))
						}
					}
					slices.Sort(want)
					if !slices.Equal(u.changes(from), want) {
						t.Fatalf("the feed has %q, want %q", u.changes(from), want)
					}
					for _, f := range u.latest().files {
						if f.DeletionVector != nil {
							vectors++
						}
					}
					if epoch == 6 {
						u.start(opts...)
					}
				}
				if (vectors == 0) != (name == "copy-on-write") {
					t.Errorf("the table had %d deletion vectors", vectors)
				}
				if left, err := u.List(t.Context(), u.root+"/"+keysFolder, ""); len(left) > 0 || err != nil {
					t.Errorf("key files remain: %v, %v", left, err)
				}
			})
		}
	}
}

func TestReadCostStaysFlat(t *testing.T) {
	u, r := newUpserter(t, t.TempDir()), rand.New(rand.NewPCG(3, 4))
	for id := range int64(300) {
		u.put(id, "first")
	}
	for range 60 {
		for range 10 {
			u.put(r.Int64N(300), "later")
		}
		u.end()
		var stored int64
		files := u.latest().ordered()
		for i := range files {
			n, err := u.job.Committer.(*committer).recordsOf(t.Context(), &files[i])
			no(t, err)
			stored += n
		}
		if len(files) >= defaultMerge || stored >= 450 {
			t.Fatalf("the table stores %d rows in %d files", stored, len(files))
		}
	}
	u.check()
}

// opened counts the files that a committer opens, and calls before ahead of its first commit.
type opened struct {
	lake.Store
	paths  []string
	before func()
}

func (o *opened) File(ctx context.Context, path string, size int64) (lake.File, error) {
	o.paths = append(o.paths, path)
	return o.Store.File(ctx, path, size)
}

func (o *opened) Add(ctx context.Context, path string, data []byte) error {
	if before := o.before; before != nil {
		o.before = nil
		before()
	}
	return o.Store.Add(ctx, path, data)
}

func (u *upserter) observe() *opened {
	l := u.job.Committer.(*committer).log
	o := &opened{Store: l.Store}
	l.Store = o
	return o
}

func TestUpsertOpensOnlyFilesWithinBounds(t *testing.T) {
	u := &upserter{newOwner(t, t.TempDir()), &sinktest.Job[flow.Change[item]]{Name: "job"}, map[int64]item{}}
	defer u.job.Stop()
	no(t, u.job.Start(t.Context(), ChangeSink[item](u.location, Key("id"))))
	for id := range int64(50) {
		u.put(id, "x")
		if id%10 == 9 {
			u.end()
		}
	}
	o := u.observe()
	u.put(0, "")
	u.put(49, "")
	u.end()
	u.check()
	if len(o.paths) != 3 {
		t.Errorf("want the key file and two data files, got %q", o.paths)
	}
}

func TestConflictingUpsertIsPlannedAgain(t *testing.T) {
	u := newUpserter(t, t.TempDir())
	for id := range int64(20) {
		u.put(id, "x")
	}
	u.end()
	other := &upserter{u.owner, &sinktest.Job[flow.Change[item]]{Name: "other"}, u.want}
	defer other.job.Stop()
	other.start()
	u.observe().before = func() { // It changes the vector of the same file, and adds a key of this commit.
		other.put(1, "")
		other.put(30, "other")
		other.end()
	}
	u.put(2, "y")
	u.put(30, "y")
	u.end()
	u.want[30] = item{"a", 30, "y"}
	u.check()
	if files, _ := filepath.Glob(u.location + "/deletion_vector_*"); len(files) != 2 {
		t.Errorf("the first attempt has left its files: %q", files)
	}
}

// collecting is a committer that collects checkpoints instead of committing them.
type collecting struct {
	operator.Committer
	all *[]operator.Committable
}

func (c collecting) Commit(_ context.Context, epoch flow.Epoch, data [][]byte) error {
	*c.all = append(*c.all, operator.Committable{Epoch: epoch, Prepared: data})
	return nil
}

func TestAbortedCheckpointJoinsTheNextVersion(t *testing.T) {
	defer func(n int) { maxKeyBytes = n }(maxKeyBytes)
	for limit, feed := range map[int][]string{
		maxKeyBytes: {"1 update_postimage d", "1 update_preimage a", "3 insert b"},
		1:           {"1 delete a", "1 insert d", "3 insert b"},
	} {
		maxKeyBytes = limit
		u := newUpserter(t, t.TempDir(), Property(feedProperty, "true"))
		u.put(1, "a")
		u.end()
		c := u.job.Committer.(*committer)
		var all []operator.Committable
		u.job.Committer = collecting{c, &all}
		for id := range int64(3) {
			u.put(id+1, "b")
		}
		u.end()
		u.put(1, "d")
		u.put(2, "")
		u.end()
		no(t, c.CommitAll(t.Context(), all))
		no(t, c.CommitAll(t.Context(), all))
		u.check()
		if u.latest().Version != 2 || !slices.Equal(u.changes(2), feed) {
			t.Errorf("version %d has the changes %q", u.latest().Version, u.changes(2))
		}
	}
}

func TestGenerations(t *testing.T) {
	u := newUpserter(t, t.TempDir(), PartitionBy("shop"))
	big := strings.Repeat("x", lake.GenerationBytes/4)
	for i := range int64(6) {
		u.put(i%3, fmt.Sprint(i, big))
	}
	u.put(2, "")
	u.end()
	if _, err := os.Stat(filepath.Join(u.location, keysFolder, lake.GenerationFolder(1))); err != nil {
		t.Error(err)
	}
	u.check()
}

// TestChangesSurvive ends jobs within the steps of a commit, and restores older states of them.
func TestChangesSurvive(t *testing.T) {
	for name, at := range places(t) {
		t.Run(name, func(t *testing.T) {
			location, there, newest := at(), map[int64]int{}, int64(-1)
			change := func(n int) flow.Change[ride] { return flow.Change[ride]{Row: rideOf(n)} }
			sinktest.Survive(t, ChangeSink[ride](location, Key("n"), MergeFiles(3)), 5, change, func(c flow.Change[ride]) int {
				if c.Row.N > newest { // of a job that has ended since the table was read
					all, err := read(t, Source[ride](location, Where(table.Greater("n", newest))))
					no(t, err)
					for _, r := range all {
						there[r.N]++
						newest = max(newest, r.N)
					}
				}
				return there[c.Row.N]
			})
		})
	}
}

// started is a sink in a job that reads a CDC snapshot, or that starts from a savepoint.
type started struct {
	operator.Sink[flow.Change[item]]
	fresh     bool
	savepoint *operator.Savepoint
}

func (s started) Writer(ctx *operator.WriterContext) (operator.Writer[flow.Change[item]], error) {
	ctx.Complete = s.fresh || s.savepoint != nil
	return s.Sink.Writer(ctx)
}

func (s started) Committer(ctx *operator.CommitterContext) (operator.Committer, error) {
	ctx.Anew, ctx.Snapshot, ctx.Savepoint, ctx.CanResync = s.fresh, s.savepoint == nil, s.savepoint, true
	return s.Sink.Committer(ctx)
}

func (u *upserter) startAs(s started, opts ...SinkOption) {
	u.t.Helper()
	if s.fresh { // The job loses its state. Attempts and checkpoints continue to be numbered.
		u.job.Stop()
		u.job = &sinktest.Job[flow.Change[item]]{Name: u.job.Name, Attempt: u.job.Attempt, Epoch: u.job.Epoch}
	}
	s.Sink = ChangeSink[item](u.location, append(opts, Key("shop", "id"))...)
	no(u.t, u.job.Start(u.t.Context(), s))
}

func TestNewSnapshotReplacesRows(t *testing.T) {
	u := newUpserter(t, t.TempDir())
	result := func(ids ...int64) {
		t.Helper()
		clear(u.want)
		for _, id := range ids {
			u.put(id, fmt.Sprint(u.job.Epoch))
		}
		u.end()
		u.check()
	}
	result(1, 2, 3, 4, 5, 6)
	u.put(1, "")
	u.put(2, "new")
	u.end()
	u.startAs(started{fresh: true})
	u.check()
	result(3, 7)
	u.put(8, "later")
	u.end()
	u.check()

	u.startAs(started{savepoint: &operator.Savepoint{Job: "job", Epoch: 3, Created: flow.MaxTime}})
	if !u.job.Committer.(operator.Resyncer).NeedsResync() {
		t.Fatal("the sink has not noticed that the table is ahead of the savepoint")
	}
	result(3, 7)
	u.startAs(started{fresh: true})
	result()

	other := &upserter{u.owner, &sinktest.Job[flow.Change[item]]{Name: "other"}, u.want}
	defer other.job.Stop()
	other.start()
	other.put(100, "x")
	other.end()
	u.startAs(started{fresh: true})
	u.put(1, "a")
	if _, err := u.job.End(t.Context()); !errors.Is(err, resync.ErrUndecided) {
		t.Fatalf("with a row of another writer: %v", err)
	}
	u.startAs(started{}, KeepStaleRows())
	u.check()
	u.startAs(started{fresh: true}, DeleteStaleRows())
	result(9)
}

func TestChangesRejected(t *testing.T) {
	location := t.TempDir()
	for want, sink := range map[string]any{
		"requires a Key":          ChangeSink[ride](location),
		"only to ChangeSink":      Sink[ride](location, Key("n")),
		"with a Key":              Sink[ride](location, MergeFiles(4)),
		"not nullable":            ChangeSink[ride](location, Key("tip")),
		"do not have":             ChangeSink[ride](location, Key("none")),
		"at least 2":              ChangeSink[ride](location, Key("n"), MergeFiles(0)),
		"cannot be append-only":   ChangeSink[ride](location, Key("n"), Property(appendOnlyProperty, "true")),
		"'name', 'id' or 'none'":  Sink[ride](location, Property(mappingProperty, "yes")),
		"delta.enableRowTracking": Sink[ride](location, Property("delta.enableRowTracking", "true")),
	} {
		wantError(t, sink.(interface{ Validate() error }).Validate(), want)
	}
	u := newUpserter(t, location)
	u.put(1, "a")
	u.set(appendOnlyProperty, "true")
	_, err := u.job.End(t.Context())
	wantError(t, err, "is append-only")
}
