package streamlog

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/internal/memshards"
)

// cutRig has three shards. Partition i of the stream s is on shard i.
type cutRig struct {
	*testShards
	t *testing.T
}

func withCutRig(t *testing.T, adjust func(*Options), test func(cutRig)) {
	synctest.Test(t, func(t *testing.T) {
		c := cutRig{newTestShards(t, 3, adjust), t}
		c.on(Root).create("s", 3, nil)
		test(c)
	})
}

func (c cutRig) on(shard Shard) *rig { return &rig{Log: c.Log(shard), t: c.t} }

func (c cutRig) write(shard Shard, values ...string) {
	c.on(shard).write(Partition{"s", int32(shard)}, values...)
}

func (c cutRig) expect(shard Shard, values ...string) {
	c.t.Helper()
	c.on(shard).expect(Partition{"s", int32(shard)}, 0, values...)
}

func (c cutRig) backUp() []byte {
	var backup bytes.Buffer
	c.on(Root).must(c.Root().Backup(c.t.Context(), &backup))
	return backup.Bytes()
}

// restore starts another cluster, whose disk has lost power after the restore.
func (c cutRig) restore(backup []byte) cutRig {
	disk := vfs.NewCrashableMem()
	_, err := Restore(Options{FS: disk, Dir: "/restored"}, bytes.NewReader(backup))
	c.on(Root).must(err)
	disk = disk.CrashClone(vfs.CrashCloneCfg{})
	others, err := LocalShards(disk, "/restored")
	c.on(Root).must(err)
	return cutRig{newTestShards(c.t, 1+len(others), func(o *Options) {
		o.FS = disk
		o.Dir = ShardDir("/restored", o.Shard)
	}), c.t}
}

func (c cutRig) expectNoPins() {
	c.t.Helper()
	synctest.Wait()
	for shard := range Shard(3) {
		l := c.Log(shard)
		l.inspect(func(*state) {
			if len(l.mu.pins)+len(l.mu.cut.sessions) > 0 {
				c.t.Errorf("shard %d keeps %d files for %d backups", shard, len(l.mu.pins), len(l.mu.cut.sessions))
			}
		})
	}
}

// Each request is executed twice, the download outlasts the lease, and the stream is deleted during it.
func TestBackupOfShards(t *testing.T) {
	adjust := func(o *Options) {
		*o = withBucket(*o)
		o.testing.blockSize = 0
		o.ExtentSize = 2 * cutChunk
		peers := o.Peers
		o.Peers = memshards.Peers(func(ctx context.Context, to Shard, method string, request []byte) ([]byte, error) {
			_, _ = peers.Call(ctx, to, method, request)
			return peers.Call(ctx, to, method, request)
		})
	}
	withCutRig(t, adjust, func(c cutRig) {
		ctx := c.t.Context()
		r := c.on(Root)
		large := numbered(200, 15_000)
		c.write(0, "root")
		c.write(1, large...)
		c.write(2, "small")
		r.must(c.Log(1).offload(ctx))
		if c.Log(1).Stats().BucketBytes == 0 {
			c.t.Fatal("nothing has been offloaded")
		}
		var backup bytes.Buffer
		r.must(r.Backup(ctx, io.MultiWriter(&backup, writeHook(sync.OnceFunc(func() {
			c.write(2, "too late")
			r.must(r.Delete(ctx, r.Streams()[0]))
			time.Sleep(3 * cutLease)
			r.must(c.Log(1).offload(ctx))
		})))))
		c.expectNoPins()
		restored := c.restore(backup.Bytes())
		restored.write(2, "after")
		restored.expect(0, "root")
		restored.expect(1, large...)
		restored.expect(2, "small", "after")
	})
}

// A client writes to shard 1 after that has been cut, and then to shard 2, whose order is late.
func TestBackupIsOfOneMoment(t *testing.T) {
	withCutRig(t, nil, func(c cutRig) {
		c.Intercept(func(_, to Shard, method string) error {
			if method == string(cutMethod) && to == 2 {
				time.Sleep(maxCutHold / 2)
			}
			return nil
		})
		var client sync.WaitGroup
		client.Go(func() {
			time.Sleep(maxCutHold / 4)
			c.write(1, "cause")
			c.write(2, "effect")
		})
		backup := c.backUp()
		client.Wait()
		restored := c.restore(backup)
		restored.expect(1)
		restored.expect(2)
	})
}

func TestBackupUnderFaults(t *testing.T) {
	faults := map[string]func(cutRig){
		"the shard restarts": func(c cutRig) { c.Restart(2) },
		"the root stops":     func(c cutRig) { c.Stop(Root) },
		"the network fails":  func(c cutRig) { c.Intercept(func(_, _ Shard, _ string) error { return io.ErrClosedPipe }) },
	}
	for name, fault := range faults {
		for _, step := range []Method[cutRequest, cutReply]{cutMethod, resumeMethod, listCutMethod, copyCutMethod} {
			t.Run(fmt.Sprint(name, " before ", step), func(t *testing.T) {
				withCutRig(t, nil, func(c cutRig) { c.checkFault(string(step), fault) })
			})
		}
	}
}

func (c cutRig) checkFault(step string, fault func(cutRig)) {
	proceed := make(chan struct{})
	c.Intercept(func(_, to Shard, method string) error {
		if to == 2 && method == step {
			<-proceed
		}
		return nil
	})
	outcome := make(chan error)
	root := c.Root()
	go func() {
		ctx, cancel := context.WithTimeout(c.t.Context(), CutPause/2) // There is no second attempt.
		defer cancel()
		outcome <- root.Backup(ctx, io.Discard)
	}()
	synctest.Wait()
	fault(c)
	close(proceed)
	started := time.Now()
	c.write(1, "one")
	c.write(2, "two")
	if pause := time.Since(started); pause > maxCutHold {
		c.t.Errorf("the writes have waited for %s", pause)
	}
	c.on(1).fails(<-outcome, ErrUnavailable)
	c.Intercept(nil)
	c.Restart(Root)
	time.Sleep(cutLease)
	c.expectNoPins()
	c.restore(c.backUp()).expect(2, "two")
}

func TestExpiredHoldAbandonsTheCut(t *testing.T) {
	withCutRig(t, nil, func(c cutRig) {
		c.Intercept(func(_, to Shard, method string) error {
			if to == 2 && method == string(cutMethod) || method == string(resumeMethod) {
				time.Sleep(maxCutHold * 2 / 3)
			}
			return nil
		})
		_, err := c.Root().Cut(c.t.Context())
		c.on(Root).fails(err, ErrCutAbandoned)
	})
}

func TestBackupWithoutAMember(t *testing.T) {
	withCutRig(t, nil, func(c cutRig) {
		c.write(1, "sealed")
		c.on(1).must(c.Log(1).sealActive(c.t.Context()))
		backup := c.backUp()
		for _, missing := range []string{"shard-1/", "shard-2/DURABLE", "shard-2/0", "shard-1/" + fileName(1, extentSuffix), "0"} {
			var damaged bytes.Buffer
			from := tar.NewReader(bytes.NewReader(backup))
			to := tar.NewWriter(&damaged)
			for h, err := from.Next(); err == nil; h, err = from.Next() {
				if !strings.HasPrefix(h.Name, missing) && to.WriteHeader(h) == nil {
					_, _ = io.Copy(to, from)
				}
			}
			disk := vfs.NewMem()
			_, err := Restore(Options{FS: disk, Dir: "/r"}, &damaged)
			if left, _ := disk.List("/r"); err == nil || len(left) > 1 {
				c.t.Errorf("without %s, the restore returns %v and leaves %v", missing, err, left)
			}
		}
	})
}

// atEachCall takes a backup before each call between the shards that an operation causes, and one after the operation.
func (c cutRig) atEachCall(operation func() error) (backups [][]byte) {
	waiting := make(chan chan struct{}, 100)
	c.Intercept(func(_, _ Shard, method string) error {
		if !strings.HasPrefix(method, string(cutMethod)) {
			proceed := make(chan struct{})
			waiting <- proceed
			<-proceed
		}
		return nil
	})
	done := make(chan error, 1)
	go func() { done <- operation() }()
	for synctest.Wait(); len(waiting) > 0 || len(done) == 0; synctest.Wait() {
		proceed := <-waiting
		backups = append(backups, c.backUp())
		close(proceed)
	}
	c.Intercept(nil)
	c.on(Root).must(<-done)
	return append(backups, c.backUp())
}

func TestRestoreDuringMove(t *testing.T) {
	withCutRig(t, nil, func(c cutRig) {
		p := Partition{"s", 1}
		ctx := c.t.Context()
		repeated := func() batch.Batch { return build(batch.Producer{ID: 7}, "before") }
		_, err := c.on(1).store(p, repeated())
		c.on(1).must(err)
		backups := c.atEachCall(func() error {
			return errors.Join(c.Root().Move(ctx, map[Partition]Shard{p: 2}), c.Root().AwaitMoves(ctx, nil))
		})
		for _, backup := range backups {
			restored := c.restore(backup)
			_, err := restored.on(1).store(p, repeated())
			c.on(1).fails(err, ErrNotLeader)
			r := restored.on(2)
			_, err = r.store(p, repeated())
			r.must(err)
			r.write(p, "after")
			r.expect(p, 0, "before", "after")
		}
		if len(backups) < 4 {
			c.t.Errorf("the move had only %d steps", len(backups))
		}
	})
}

func TestRestoreDuringCommit(t *testing.T) {
	withCutRig(t, nil, func(c cutRig) {
		commit := func(c cutRig) error {
			batches := map[Partition][]batch.Batch{}
			for i := range int32(3) {
				batches[Partition{"s", i}] = []batch.Batch{build(batch.NoProducer, "once")}
			}
			return c.on(Root).transact(1, batches)
		}
		var outcomes []int
		for _, backup := range c.atEachCall(func() error { return commit(c) }) {
			restored := c.restore(backup)
			records, err := restored.on(Root).read(Partition{"s", 0}, 0)
			c.on(Root).must(err)
			restored.expect(1, values(records)...)
			restored.expect(2, values(records)...)
			outcomes = append(outcomes, len(records))
			if len(records) == 0 {
				c.on(Root).must(commit(restored))
				restored.expect(2, "once")
			}
		}
		if !slices.IsSorted(outcomes) || outcomes[0] != 0 || outcomes[len(outcomes)-2] != 1 {
			c.t.Errorf("the backups have %v records in each partition", outcomes)
		}
	})
}
