package delta

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// owner administers a table by changing its files.
type owner struct {
	t        *testing.T
	location string
	*log
}

func newOwner(t *testing.T, location string) *owner {
	l, err := open(t.Context(), location)
	no(t, err)
	t.Cleanup(func() { no(t, l.Close()) })
	return &owner{t, location, l}
}

// insert appends the rows from one number up to another, one per version.
func (o *owner) insert(from, to int) {
	j := &sinktest.Job[ride]{Name: flow.JobID(fmt.Sprint("owner", from))}
	defer j.Stop()
	no(o.t, j.Start(o.t.Context(), Sink[ride](o.location)))
	write(o.t, j, from, to, 1)
}

func (o *owner) latest() *state {
	s, err := o.load(o.t.Context(), newest, time.Time{})
	no(o.t, err)
	return s
}

// commit writes the next version.
func (o *owner) commit(lines ...string) {
	no(o.t, o.Add(o.t.Context(), o.entry(commitName(o.latest().Version+1)), []byte(strings.Join(lines, "\n"))))
}

// alter commits changed metadata.
func (o *owner) alter(change func(*metaData)) {
	s := o.latest()
	change(&s.metaData)
	_, err := o.put(o.t.Context(), s.position, []action{commitInfo(s, appends), {MetaData: &s.metaData}})
	no(o.t, err)
}

func (o *owner) set(key, value string) { o.alter(func(m *metaData) { m.Configuration[key] = &value }) }

func (o *owner) checkpoint() { no(o.t, o.writeCheckpoint(o.t.Context(), o.latest())) }

// deleteCommits deletes the commits from one version up to another.
func (o *owner) deleteCommits(from, to version) {
	for v := from; v < to; v++ {
		no(o.t, o.Remove(o.t.Context(), o.entry(commitName(v))))
	}
}

// cleanUp writes a checkpoint, and deletes all commits before it.
func (o *owner) cleanUp() {
	o.checkpoint()
	o.deleteCommits(0, o.latest().Version)
}

func (o *owner) drop() {
	for _, dir := range []string{o.root, o.root + "/" + logFolder} {
		entries, err := o.List(o.t.Context(), dir, "")
		no(o.t, err)
		for _, e := range entries {
			no(o.t, o.Remove(o.t.Context(), dir+"/"+e.Name))
		}
	}
}

func (o *owner) rows() []int64 {
	rides, err := read(o.t, Source[ride](o.location))
	if !errors.Is(err, ErrNoTable) {
		no(o.t, err)
	}
	return numbers(rides)
}

// operations are applied to a table with the versions 0 to 2. sink and follower are parts of the errors with which they
// stop, and appended is the number of files that a follower finds if it continues.
var operations = []struct {
	name           string
	do             func(*owner)
	sink, follower string
	appended       int
}{
	{name: "append", do: func(o *owner) { o.insert(10, 12) }, appended: 2},
	{name: "cleanup of read versions", do: func(o *owner) { o.insert(10, 11); o.cleanUp() }, appended: 1},
	{name: "cleanup of all commits", do: func(o *owner) { o.checkpoint(); o.deleteCommits(0, 3) }},
	{name: "cleanup of unread versions", do: func(o *owner) { o.insert(10, 13); o.cleanUp() }, follower: "cleanup has deleted version 3"},
	{name: "interrupted cleanup", do: func(o *owner) { o.insert(10, 13); o.checkpoint(); o.deleteCommits(3, 5) },
		follower: "cleanup has deleted version 3"},
	{name: "wrong hint", do: func(o *owner) {
		no(o.t, o.Set(o.t.Context(), o.entry(lastCheckpointName), []byte(`{"version":99}`)))
		o.insert(10, 11)
	}, appended: 1},
	{name: "copy", do: func(o *owner) {
		data, err := o.Read(o.t.Context(), o.entry(commitName(2)))
		no(o.t, err)
		no(o.t, o.Set(o.t.Context(), o.entry(commitName(2)), data))
	}},
	{name: "new id in the same log", do: func(o *owner) { o.alter(func(m *metaData) { m.ID = lake.NewID() }) }},
	{name: "drop", do: (*owner).drop, sink: "dropped or moved", follower: "dropped or moved"},
	{name: "recreate shorter", do: func(o *owner) { o.drop(); o.insert(10, 11) }, sink: "and recreated", follower: "and recreated"},
	{name: "recreate longer", do: func(o *owner) { o.drop(); o.insert(10, 15) }, sink: "and recreated", follower: "and recreated"},
	{name: "recreate and clean up", do: func(o *owner) { o.drop(); o.insert(10, 14); o.cleanUp() },
		sink: "and recreated", follower: "and recreated"},
	{name: "backup", do: func(o *owner) { o.deleteCommits(2, 3) }, sink: "from a backup", follower: "from a backup"},
	{name: "backup and append", do: func(o *owner) { o.deleteCommits(2, 3); o.insert(10, 13) }, sink: "modified", follower: "modified"},
	{name: "backup and clean up", do: func(o *owner) { o.deleteCommits(2, 3); o.insert(10, 13); o.cleanUp() },
		sink: "only up to 2", follower: "cleanup has deleted"},
}

// eachOperation runs a test for each operation and store, with a job that is running and one that is stopped.
func eachOperation(t *testing.T, test func(t *testing.T, o *owner, operation int, stopped bool)) {
	for store, at := range places(t) {
		for i, op := range operations {
			for _, stopped := range []bool{false, true} {
				if stopped && store != "disk" { // A restored position does not depend on the store.
					continue
				}
				name := fmt.Sprintf("%s/%s/stopped=%v", store, op.name, stopped)
				t.Run(name, func(t *testing.T) { test(t, newOwner(t, at()), i, stopped) })
			}
		}
	}
}

// stops checks that an error is permanent, and names a cause and the remedy.
func stops(t *testing.T, err error, cause string) {
	t.Helper()
	if err == nil || flow.FailureOf(err).Retryable || !strings.Contains(err.Error(), cause) || !strings.Contains(err.Error(), "--fresh") {
		t.Fatalf("got %v, want a stop because of %q", err, cause)
	}
}

// stopGracefully records the committer's state after its last commit, as a job does that is stopped.
func stopGracefully(t *testing.T, j *sinktest.Job[ride]) {
	total, err := j.Committer.(operator.Totaler).Total()
	no(t, err)
	j.Total, j.Prepared = total, nil
	j.Stop()
}

func TestSinkValidatesItsPosition(t *testing.T) {
	eachOperation(t, func(t *testing.T, o *owner, i int, stopped bool) {
		j := &sinktest.Job[ride]{Name: "job"}
		defer j.Stop()
		no(t, j.Start(t.Context(), Sink[ride](o.location)))
		write(t, j, 0, 3, 1)
		if stopped {
			stopGracefully(t, j)
		}
		operations[i].do(o)
		before := o.rows()
		var err error
		if stopped {
			err = j.Start(t.Context(), Sink[ride](o.location))
		}
		if err == nil {
			no(t, j.Write(rideOf(50)))
			_, err = j.End(t.Context())
		}
		if cause := operations[i].sink; cause != "" {
			stops(t, err, cause)
			if got := o.rows(); !slices.Equal(got, before) {
				t.Fatalf("the stopped sink has changed the rows %v to %v", before, got)
			}
			j.Prepared, j.Total = nil, nil // The remedy: a start without the job's state.
			no(t, j.Start(t.Context(), anew{Sink[ride](o.location), false}))
			write(t, j, 50, 51, 1)
		} else {
			no(t, err)
		}
		if got, want := o.rows(), append(before, 50); !slices.Equal(got, want) {
			t.Errorf("the table has %v, want %v", got, want)
		}
	})
}

func TestFollowerValidatesItsPosition(t *testing.T) {
	eachOperation(t, func(t *testing.T, o *owner, i int, stopped bool) {
		o.insert(0, 3)
		r := &reading{location: o.location, version: newest, follow: time.Second}
		f := newFinder(r)
		defer func() { no(t, f.Close()) }()
		_, err := f.Find(t.Context())
		no(t, err)
		if stopped {
			saved, err := f.Snapshot()
			no(t, errors.Join(err, f.Close()))
			f = newFinder(r)
			no(t, f.Restore(saved))
		}
		operations[i].do(o)
		finds, err := f.Find(t.Context())
		if cause := operations[i].follower; cause != "" {
			stops(t, err, cause)
			return
		}
		no(t, err)
		o.insert(50, 51)
		next, err := f.Find(t.Context())
		if err != nil || len(finds.Files) != operations[i].appended || len(next.Files) != 1 {
			t.Errorf("the polls find %d and %d files, want %d and 1: %v", len(finds.Files), len(next.Files), operations[i].appended, err)
		}
	})
}

func TestFollowerResumesFromVersionAlone(t *testing.T) {
	o := newOwner(t, t.TempDir())
	o.insert(0, 5)
	for next, want := range map[version]int{newest: 5, 3: 2, 5: 0, 6: -1} {
		saved, err := msgpack.Marshal(map[string]version{"next": next})
		no(t, err)
		f := newFinder(&reading{location: o.location, version: newest, follow: time.Second})
		no(t, f.Restore(saved))
		if finds, err := f.Find(t.Context()); want < 0 {
			stops(t, err, "latest version is 4")
		} else if err != nil || len(finds.Files) != want {
			t.Errorf("from version %d there are %d files, want %d: %v", next, len(finds.Files), want, err)
		}
	}
}

func TestSinkMovesToAnotherTable(t *testing.T) {
	first, second := newOwner(t, t.TempDir()), newOwner(t, t.TempDir())
	j := &sinktest.Job[ride]{Name: "job"}
	defer j.Stop()
	no(t, j.Start(t.Context(), Sink[ride](first.location)))
	write(t, j, 0, 2, 1)
	stopGracefully(t, j)
	no(t, j.Start(t.Context(), Sink[ride](second.location)))
	write(t, j, 2, 3, 1)
	if got := second.rows(); !slices.Equal(got, []int64{2}) {
		t.Errorf("the new table has %v", got)
	}
}

// interrupted is a store in which something happens just before a commit is written.
type interrupted struct {
	lake.Store
	before func()
}

func (s *interrupted) Add(ctx context.Context, path string, data []byte) error {
	if before := s.before; before != nil {
		s.before = nil
		before()
	}
	return s.Store.Add(ctx, path, data)
}

func TestChangeDuringCommit(t *testing.T) {
	for name, c := range map[string]struct {
		do   func(*owner)
		stop string
		want []int64
	}{
		"conflict": {func(o *owner) { o.insert(10, 11) }, "", []int64{0, 1, 2, 10, 50}},
		"cleanup":  {func(o *owner) { o.insert(10, 12); o.cleanUp() }, "", []int64{0, 1, 2, 10, 11, 50}},
		"recreate": {func(o *owner) { o.drop(); o.insert(10, 11) }, "has no version", []int64{10}},
	} {
		t.Run(name, func(t *testing.T) {
			o, j := newOwner(t, t.TempDir()), &sinktest.Job[ride]{Name: "job"}
			defer j.Stop()
			no(t, j.Start(t.Context(), Sink[ride](o.location)))
			write(t, j, 0, 3, 1)
			l := j.Committer.(*committer).log
			l.Store = &interrupted{l.Store, func() { c.do(o) }}
			no(t, j.Write(rideOf(50)))
			if _, err := j.End(t.Context()); (err == nil) != (c.stop == "") || err != nil && !strings.Contains(err.Error(), c.stop) {
				t.Errorf("the commit returns %v, want %q", err, c.stop)
			}
			if got := o.rows(); !slices.Equal(got, c.want) {
				t.Errorf("the table has %v, want %v", got, c.want)
			}
			if _, err := o.readCommit(t.Context(), 3); name != "conflict" && !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("the stray commit remains: %v", err)
			}
		})
	}
}
