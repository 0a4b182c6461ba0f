package streamlog

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/journal"
)

func (c copyRig) isolate(shard Shard) {
	c.Intercept(func(from, to Shard, _ string) error {
		if from == shard || to == shard {
			return errors.New("the network is down")
		}
		return nil
	})
}

func TestNameIsReusedOnlyAfterItsLeadersHaveDeletedIt(t *testing.T) {
	for _, backlog := range []int{0, 50} { // The second makes the shard stale.
		withCopyRig(t, func(o *Options) { o.testing.maxQueue = 1000 }, func(c copyRig) {
			r := c.at(Root)
			r.create("s", 3, nil)
			r.create("elsewhere", 2, nil)
			c.isolate(2)
			for i := range backlog {
				c.putACL(Root, "key", fmt.Sprint(i))
			}
			for _, st := range r.Streams() {
				r.must(r.Delete(c.t.Context(), st))
			}
			r.create("elsewhere", 2, nil)
			for through := range Shard(2) {
				_, err := c.Log(through).Create(c.t.Context(), Stream{Name: "s", Partitions: 3}, false)
				r.fails(err, ErrUnavailable)
				r.must(c.Root().sealActive(c.t.Context()))
				c.Restart(Root)
			}
			c.Intercept(nil)
			c.at(Root).create("s", 1, nil)
			if _, err := c.at(2).store(Partition{"s", 2}, build(batch.NoProducer, "lost")); err == nil {
				c.t.Error("the deleted stream has accepted a record")
			}
			c.Settle()
			c.expectCopies()
		})
	}
}

// confirmCounter counts the round trips of its owner.
type confirmCounter struct {
	journal.Store
	calls *atomic.Int64
}

func (s confirmCounter) Confirm(ctx context.Context) error {
	s.calls.Add(1)
	return s.Store.Confirm(ctx)
}

func TestDeposedOwnerStopsServingCompactedStreams(t *testing.T) {
	for retention, lease := range map[string]time.Duration{"86400000": time.Second, "400": 100 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			var deposed atomic.Bool
			var calls atomic.Int64
			c := copyRig{newTestShards(t, 1, func(o *Options) {
				if o.Shard == Root {
					deposable(t, Root, &deposed)(o)
					o.Store = confirmCounter{o.Store, &calls}
				}
			}), t}
			r := c.at(Root)
			plain := r.create("plain", 1, nil)
			r.write(plain, "a")
			table := r.create("table", 1, Config{"cleanup.policy": "compact", "delete.retention.ms": retention})
			_, err := r.store(table, batch.Build(batch.NoProducer, batch.Record{Key: []byte("k"), Value: []byte("v")}))
			r.must(err)
			expect := func(p Partition, offset int64, want error, trips int64) {
				t.Helper()
				reader := r.NewReader()
				defer reader.Close()
				reader.Local = true
				calls.Store(0)
				_, _, err := reader.Read(nil, p, offset, 1000)
				r.fails(err, want)
				_, err = reader.ReadRange(nil, p, Range{offset, -1}, 1000)
				r.fails(err, want)
				if calls.Load() != trips {
					t.Errorf("the reads of %s took %d round trips, want %d", p, calls.Load(), trips)
				}
			}
			expect(table, 0, nil, 0)
			c.Add()
			c.Settle()
			expect(plain, 0, nil, 0)
			expect(table, 1, nil, 0)
			expect(table, 0, nil, 1)
			deposed.Store(true)
			time.Sleep(lease + time.Millisecond)
			expect(table, 0, ErrNotLeader, 1)
			deposed.Store(false)
			time.Sleep(time.Second)
			expect(table, 0, nil, 1)
		})
	}
}

// smallStore fails the writes that exceed its capacity. With optimistic, its estimate does not predict that.
type smallStore struct {
	journal.Dir
	capacity   atomic.Int64
	optimistic bool
}

func (s *smallStore) room() int64 {
	room := s.capacity.Load()
	names, _ := s.List()
	for _, name := range names {
		if info, err := s.FS.Stat(s.Join(name)); err == nil {
			room -= info.Size()
		}
	}
	return room
}

func (s *smallStore) Free() int64 {
	if s.optimistic {
		return 1 << 30
	}
	return s.room()
}

func (s *smallStore) Create(name string, d journal.Durability) journal.Appender {
	return smallAppender{s.Dir.Create(name, d), s}
}

type smallAppender struct {
	journal.Appender
	store *smallStore
}

func (a smallAppender) Append(e *journal.Entry) error {
	if int64(e.Size()) > a.store.room() {
		return syscall.ENOSPC
	}
	return a.Appender.Append(e)
}

func TestDeletionsOvertakeCommitWithoutRoom(t *testing.T) {
	for _, remedy := range []string{"records", "stream", "stream of stale shard", "closed range", "target"} {
		for _, optimistic := range []bool{false, true} {
			t.Run(fmt.Sprint(remedy, "/", optimistic), func(t *testing.T) {
				disk := &smallStore{optimistic: optimistic}
				disk.capacity.Store(1 << 30)
				withCommitRig(t, nil, func(o *Options) {
					o.testing.maxInline = 100
					o.testing.maxQueue = 5000
					o.MinFree = 10_000
					o.ExtentSize = 50_000
					if o.Shard == 1 {
						disk.Dir = journal.Dir{FS: o.FS, Path: "/"}
						o.Store = disk
					}
				}, func(r *commitRig) { escapeFullDisk(r, disk, remedy) })
			})
		}
	}
}

func escapeFullDisk(r *commitRig, disk *smallStore, remedy string) {
	ctx := r.t.Context()
	c := copyRig{r.testShards, r.t}
	old := Partition{"old", 1}
	c.at(Root).create(old.Stream, 3, nil)
	c.at(1).write(old, strings.Repeat("x", 500_000))
	if remedy == "closed range" {
		r.must(errors.Join(r.Root().Move(ctx, map[Partition]Shard{old: 2}), r.Root().AwaitMoves(ctx, nil)))
	}
	value := strings.Repeat("v", 60_000)
	finish := r.stall(func() error { return r.commit(testSink, 1, addEverywhere(value, value, value)) })
	disk.capacity.Add(100_000 - disk.room())
	if finish() == nil {
		r.t.Fatal("the commit has found room")
	}
	synctest.Wait()
	if room := disk.room(); room < 90_000 {
		r.t.Errorf("the attempts have left %d bytes for deletions", room)
	}
	if remedy == "stream of stale shard" {
		c.putACL(Root, "key", value)
	}
	switch remedy {
	case "records":
		r.late.Go(func() { _ = r.Root().DeleteRecords(ctx, map[Partition]int64{old: 1}) }) // It returns after the commit.
	case "target":
		r.must(r.Root().Delete(ctx, r.st))
	default:
		r.must(r.Root().Delete(ctx, r.Root().Catalog().ByName[old.Stream]))
	}
	r.advance(3 * time.Second)
	r.must(r.Log(1).Maintain(ctx))
	r.Settle()
	c.expectCopies()
	if remedy != "target" {
		r.expectEverywhere(value, value, value)
	} else if kept := r.Root().Describe(ctx, []Partition{old})[0]; kept.Range != (Range{0, 1}) {
		r.t.Errorf("the other stream is %+v", kept)
	}
}
