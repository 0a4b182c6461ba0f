package streamlog

import (
	"errors"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/tenant"
)

// movingRig has three shards without periodic maintenance.
type movingRig struct {
	*testShards
	t *testing.T
}

func withMovingRig(t *testing.T, adjust func(*Options), test func(c movingRig)) {
	synctest.Test(t, func(t *testing.T) {
		test(movingRig{t: t, testShards: newTestShards(t, 3, func(o *Options) {
			o.MaintenanceInterval = 100_000 * time.Hour
			if adjust != nil {
				adjust(o)
			}
		})})
	})
}

func (c movingRig) at(shard Shard) *rig     { return &rig{Log: c.Log(shard), t: c.t} }
func (c movingRig) leader(p Partition) *rig { return &rig{Log: c.Leader(p), t: c.t} }

func (c movingRig) must(err error) {
	c.t.Helper()
	c.at(Root).must(err)
}

func (c movingRig) move(p Partition, to Shard) {
	c.t.Helper()
	c.must(c.Root().Move(c.t.Context(), map[Partition]Shard{p: to}))
	c.must(c.Root().AwaitMoves(c.t.Context(), []Partition{p}))
}

// maintain runs twice, because a shard reclaims a closed range after the leader's maintenance has trimmed it.
func (c movingRig) maintain() {
	c.t.Helper()
	for i := range Shard(6) {
		c.must(c.Log(i % 3).Maintain(c.t.Context()))
		c.Settle()
	}
}

// stored returns the number of a partition's offsets in each shard.
func (c movingRig) stored(name Partition) (offsets [3]int64) {
	for shard := range Shard(3) {
		c.Log(shard).inspect(func(s *state) {
			_, p, _ := s.lookup(name)
			for _, sp := range p.spans {
				if !sp.remote {
					offsets[shard] += sp.End - max(sp.Start, p.Start)
				}
			}
		})
	}
	return offsets
}

// scatter writes a record each second, and moves the partition to the next shard after every third. The last is shard 1.
func (c movingRig) scatter(config Config) (Partition, []string) {
	p := c.at(Root).create("s", 1, config)
	want := numbered(12, 1000)
	for i, value := range want {
		c.leader(p).write(p, value)
		time.Sleep(time.Second)
		c.move(p, Shard((i+1)/3%3))
	}
	return p, want
}

// countCalls returns a function that reports the calls since its previous use, without the periodic reports.
func (c movingRig) countCalls() func() map[string]int {
	var mu sync.Mutex
	calls := map[string]int{}
	c.Intercept(func(_, _ Shard, method string) error {
		mu.Lock()
		defer mu.Unlock()
		calls[method]++
		return nil
	})
	return func() map[string]int {
		mu.Lock()
		defer mu.Unlock()
		defer clear(calls)
		delete(calls, string(reportMethod))
		return maps.Clone(calls)
	}
}

var errCutOff = errors.New("the test has cut off the shard")

func TestMovesCanBeCancelledAndRedirected(t *testing.T) {
	withMovingRig(t, nil, func(c movingRig) {
		ctx := c.t.Context()
		r := c.at(Root)
		p := r.create("s", 2, nil)
		other := Partition{"s", 1}
		deleted := r.create("deleted", 1, nil)
		for _, name := range []Partition{p, other, deleted} {
			c.move(name, 1)
			c.at(1).write(name, "a")
		}
		r.fails(r.CancelMoves(ctx, []Partition{p}), ErrNoMove)
		r.fails(r.Move(ctx, map[Partition]Shard{p: 9}), ErrInvalidConfig)
		c.Stop(1)
		c.must(r.Move(ctx, map[Partition]Shard{p: 2, other: 2, deleted: 2}))
		time.Sleep(time.Minute)
		r.prints(r.MoveStats().InProgress, "3")
		r.fails(c.Log(2).LocalStatus(p).Err, ErrNotLeader)
		c.must(r.CancelMoves(ctx, []Partition{p}))
		c.must(r.Move(ctx, map[Partition]Shard{other: Root}))
		c.must(r.Delete(ctx, r.stream("deleted")))
		c.Start(1)
		c.must(r.AwaitMoves(ctx, nil))
		c.at(1).write(p, "b")
		r.write(other, "c")
		r.expect(p, 0, "a", "b")
		r.expect(other, 0, "a", "c")
		recent := r.RecentMoves()
		if last := recent[len(recent)-1]; last.From != 1 || last.Pause < time.Minute || r.MoveStats().LongestPause < last.Pause {
			c.t.Errorf("the last move is %+v, and the statistics are %+v", last, r.MoveStats())
		}
	})
}

// The clock of synctest advances only while something waits for a timer, which no step of a move may do.
func TestManyPartitionsNeedFewCalls(t *testing.T) {
	withMovingRig(t, nil, func(c movingRig) {
		ctx := c.t.Context()
		r := c.at(Root)
		r.create("s", 10_000, nil)
		names := partitionNames("s", 10_000)
		targets := map[Partition]Shard{}
		for i, leader := range r.Leaders("s") {
			targets[names[i]] = (leader.Shard + 1 + Shard(i%2)) % 3
		}
		c.leader(names[9999]).write(names[9999], "a")
		calls := c.countCalls()
		c.must(r.Move(ctx, targets))
		c.must(r.AwaitMoves(ctx, nil))
		c.Settle()
		r.prints(r.MoveStats(), "{10000 0 0s 0s}")
		r.prints(len(r.RecentMoves()), "256")
		r.prints(calls()["handover"], "2")
		for i, status := range r.Describe(ctx, names) {
			if status.Err != nil || status.End != int64(i/9999) || c.Leader(names[i]).Shard() != targets[names[i]] {
				c.t.Fatalf("%s has the status %+v", names[i], status)
			}
		}
		r.prints(calls(), "map[describe:2]")
		found, err := r.FirstAtAll(ctx, names, 0)
		c.must(err)
		r.prints(found[9998:], "[{-1 -1} {0 0}]")
		r.prints(calls()["describe"], "2")
	})
}

func TestThousandsOfMovesStayBounded(t *testing.T) {
	withMovingRig(t, nil, func(c movingRig) {
		p := c.at(Root).create("s", 1, nil)
		want := numbered(2000, 500)
		copied := func() (bytes int64) {
			for shard := range Shard(3) {
				bytes += c.Log(shard).Stats().RewrittenBytes
			}
			return bytes
		}
		for i, value := range want {
			c.leader(p).write(p, value)
			c.move(p, Shard(i+1)%3)
			c.must(c.Leader(p).Compact(c.t.Context()))
			if n := c.Leader(p).LocalStatus(p).ClosedRanges; n > maxClosedRanges || i < maxClosedRanges && copied() > 0 {
				c.t.Fatalf("after %d moves, there are %d closed ranges, and %d bytes have been copied", i+1, n, copied())
			}
		}
		if size := c.Root().Size(p); copied() > 8*size {
			c.t.Errorf("%d bytes have been copied for %d", copied(), size)
		}
		c.maintain()
		for shard := range Shard(3) {
			c.Restart(shard)
			c.Log(shard).inspect(func(s *state) {
				if p := s.byName["s"].partitions[0]; len(p.spans)+len(p.compaction.Rewritten) > 4*maxClosedRanges {
					c.t.Errorf("shard %d has %d spans and %d rewritten ranges", shard, len(p.spans), len(p.compaction.Rewritten))
				}
			})
		}
		c.at(Root).expect(p, 0, want...)
	})
}

func TestRetentionOfClosedRanges(t *testing.T) {
	withMovingRig(t, nil, func(c movingRig) {
		p, want := c.scatter(nil)
		r := c.at(Root)
		r.prints(c.stored(p), "[6 3 3]")
		r.configure(Config{"retention.ms": "10500"})
		c.maintain()
		r.expect(p, 2, want[2:]...)
		r.prints(c.stored(p), "[4 3 3]")
		calls := c.countCalls()
		c.maintain()
		r.prints(calls(), "map[]")

		r.configure(Config{"retention.bytes": "5000"})
		c.Stop(Root) // The trims must survive a failover and a move.
		c.must(c.Log(1).Maintain(c.t.Context()))
		c.Start(Root)
		c.must(c.Log(1).applyRetention(c.t.Context()))
		c.Restart(1)
		c.move(p, 2)
		c.maintain()
		r = c.at(Root)
		r.expect(p, 7, want[7:]...)
		r.prints(c.stored(p), "[3 0 2]")
		c.must(c.Log(1).DeleteRecords(c.t.Context(), map[Partition]int64{p: 11}))
		c.maintain()
		r.expect(p, 11, want[11])
		r.prints(c.stored(p), "[1 0 0]")
	})
}

func TestVersionsDivideClosedRanges(t *testing.T) {
	withMovingRig(t, func(o *Options) { o.testing.splitBytes = 700 }, func(c movingRig) {
		r := c.at(Root)
		p := r.create("s", 1, nil)
		r.write(p, numbered(2, 1000)...)
		before := time.Now().UnixMilli()
		time.Sleep(time.Second)
		r.write(p, numbered(1, 1000)...)
		c.must(r.putInTxn(r.initProducer(), p, "t=open"))
		c.move(p, 1)
		r.expectVersion(AsOf{}, "[[{0 1} {1 2} {2 3}]]")
		r.expectVersion(AsOf{Time: before}, "[[{0 1} {1 2}]]")
	})
}

func TestLateTrimSparesNewerRecords(t *testing.T) {
	withMovingRig(t, nil, func(c movingRig) {
		p, want := c.scatter(nil)
		var late closedTrim
		c.Log(1).inspect(func(s *state) { late = s.byName["s"].partitions[0].trimOf(2) })
		c.move(p, 2)
		c.at(2).write(p, "new")
		c.move(p, 1)
		_, err := requestTrims.Call(c.t.Context(), c.Log(1), Root, []closedTrim{late})
		c.must(err)
		c.maintain()
		c.at(Root).expect(p, 0, append(want, "new")...)
	})
}

func TestReadsWhileShardIsDown(t *testing.T) {
	withMovingRig(t, nil, func(c movingRig) {
		p, want := c.scatter(nil)
		c.Stop(2)
		records, err := c.at(1).read(p, 0)
		c.at(1).fails(err, ErrUnavailable)
		c.at(1).prints(len(records), "6")
		c.at(1).write(p, "new")
		records, err = c.at(Root).read(p, 9)
		c.must(err)
		c.at(1).prints(len(records), "4")
		c.Start(2)
		c.Stop(1)
		_, err = c.Root().Range(p)
		c.at(Root).fails(err, ErrUnavailable)
		_, err = c.at(Root).read(p, 0)
		c.at(Root).fails(err, ErrUnavailable)
		started := time.Now()
		for range 100 {
			c.Root().ExportLag(c.at(Root).stream("s"))
		}
		if waited := time.Since(started); waited > samplePatience {
			c.t.Errorf("metrics have waited %s for the shard", waited)
		}
		c.Start(1)
		c.at(Root).expect(p, 0, append(want, "new")...)
		c.must(c.Root().Describe(c.t.Context(), []Partition{p})[0].Err)
		c.at(Root).prints(c.Root().ExportLag(c.at(Root).stream("s")), "13")

		reader := c.Root().NewReader()
		defer reader.Close()
		reader.Local = true
		_, err = reader.Measure(p, 0, 1)
		c.at(Root).fails(err, ErrNotLeader)
	})
}

func TestLostFileInClosedRangeIsNeverSkipped(t *testing.T) {
	withMovingRig(t, nil, func(c movingRig) {
		r := c.at(Root)
		p := r.create("s", 1, nil)
		for _, value := range []string{"a", "lost", "c"} {
			r.write(p, value)
			c.must(r.sealActive(c.t.Context()))
		}
		c.must(errors.Join(r.dir.Remove(fileName(2, extentSuffix)), r.dir.Sync()))
		c.Restart(Root)
		c.move(p, 1)
		r = c.at(2)
		records, err := r.read(p, 0)
		r.fails(err, ErrCorrupt)
		r.prints(values(records), "[a]")
		_, err = r.FirstAtAll(c.t.Context(), []Partition{p}, 1)
		r.fails(err, ErrCorrupt)
		c.must(r.DeleteRecords(c.t.Context(), map[Partition]int64{p: 2}))
		r.expect(p, 2, "c")
	})
}

func TestProducerStaysChargedToItsToken(t *testing.T) {
	withMovingRig(t, nil, func(c movingRig) {
		p := c.at(Root).create("s", 1, nil)
		_, err := c.Root().Append(tenant.NewContext(c.t.Context(), "shop"), p, build(batch.Producer{ID: 7}, "a"))
		c.must(err)
		c.move(p, 1)
		c.Restart(1)
		c.Settle()
		for shard, want := range []string{"0", "256"} {
			c.Log(Shard(shard)).inspect(func(s *state) {
				c.at(Root).prints(s.ledgers.producers.Size(producerKey(7)), want)
				c.at(Root).prints(s.ledgers.producers.Owner(producerKey(7)), "shop")
			})
		}
	})
}

func TestHoldsAcrossShards(t *testing.T) {
	withMovingRig(t, nil, func(c movingRig) {
		ctx := c.t.Context()
		p, want := c.scatter(nil)
		r := c.at(Root)
		c.must(r.DeleteRecords(ctx, map[Partition]int64{p: 4}))
		c.maintain()
		c.Intercept(func(_, to Shard, method string) error {
			if to == 1 && method == OrdersMethod {
				return errCutOff
			}
			return nil
		})
		st := r.hold("s")
		_, err := r.DescribeHolds(ctx, st) // The leader does not have the hold, so nothing may be promised.
		r.fails(err, ErrUnavailable)
		c.Intercept(nil)
		r.prints(r.Holds(st), "[{{h source clicks [4]} [4] false}]")

		r.configure(Config{"retention.ms": "1"})
		c.move(p, 2)
		version := r.AwaitHolds(ctx, "")
		c.maintain()
		if r.AwaitHolds(ctx, "") == version {
			c.t.Error("the holder has not been woken")
		}
		r.prints(r.Holds(st), "[{{h source clicks [4]} [12] false}]")
		r.prints(r.OverdueRecords(st), "8")
		r.fails(r.DeleteRecords(ctx, map[Partition]int64{p: 5}), ErrHeld)
		r.hold("s", 7)
		c.maintain()
		r.expect(p, 7, want[7:]...)
	})
}

func TestWatchFollowsPartition(t *testing.T) {
	withMovingRig(t, nil, func(c movingRig) {
		p := c.at(Root).create("s", 1, nil)
		w := c.Root().Watch([]Partition{{"missing", 0}, p})
		defer w.Close()
		signalled := func() (changed bool) {
			for time.Sleep(2 * time.Second); len(w.Changed()) > 0; synctest.Wait() {
				<-w.Changed()
				changed = w.TakeChange(1) || changed
			}
			return changed
		}
		for _, to := range []Shard{1, 2, Root, 2} {
			c.move(p, to)
			c.Restart(2)
			signalled()
			time.Sleep(2 * watchWait)
			idle := signalled()
			c.at(to).write(p, "a")
			if written := signalled(); idle || !written {
				c.t.Errorf("in shard %d, the watcher reports %v without a write, and %v after one", to, idle, written)
			}
		}
	})
}

// Earlier releases have written these files, some of which are offloaded, packed or archived.
func TestStoredFilesBecomeClosedRanges(t *testing.T) {
	for dir, want := range map[string][]string{"testdata/v1-tiered": numbered(12, 400), "testdata/packs": numbered(40, 1000)} {
		r := &rig{t: t}
		bucket := &memBucket{objects: filesBelow(r, dir+"/bucket"), marked: true}
		files := filesBelow(r, dir+"/disk")
		withMovingRig(t, func(o *Options) {
			o.Bucket = bucket
			o.testing.manualOffload = true
			r.must(o.FS.MkdirAll(o.Dir, 0o700))
			for name, data := range files {
				f, err := o.FS.Create(o.Dir+"/"+name, vfs.WriteCategoryUnspecified)
				r.must(err)
				_, err = f.Write(data)
				r.must(errors.Join(err, f.Close()))
			}
			files = nil // The root opens first.
		}, func(c movingRig) {
			p := Partition{"s", 0}
			start := c.Root().LocalStatus(p).Start
			for _, to := range []Shard{1, 2, Root} {
				c.move(p, to)
				c.at(to).write(p, "new")
				want = append(want, "new")
				c.at(to).expect(p, start, want[start:]...)
				c.at(to).prints(c.Log(to).Stats().RewrittenBytes, "0")
			}
		})
	}
}

// BenchmarkMove reports the pause of a partition on the machine's disk.
func BenchmarkMove(b *testing.B) {
	c := newTestShards(b, 3, func(o *Options) {
		o.FS = vfs.Default
		o.Dir = b.TempDir()
	})
	p := Partition{"s", 0}
	_, err := c.Root().Create(b.Context(), Stream{Name: "s", Partitions: 1}, false)
	for i := Shard(0); err == nil && b.Loop(); i++ {
		_, err = c.Leader(p).Append(b.Context(), p, build(batch.NoProducer, "a"))
		err = errors.Join(err, c.Root().Move(b.Context(), map[Partition]Shard{p: 1 + i%2}), c.Root().AwaitMoves(b.Context(), []Partition{p}))
	}
	if err != nil {
		b.Fatal(err)
	}
	stats := c.Root().MoveStats()
	b.ReportMetric(1000*stats.Paused.Seconds()/float64(stats.Finished), "ms/pause")
	b.ReportMetric(1000*stats.LongestPause.Seconds(), "ms/longest")
}
