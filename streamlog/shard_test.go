package streamlog

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/journal"
	"github.com/weirflow/weir/streamlog/tenant"
)

// describeCopies returns what must be the same in all shards.
func describeCopies(l *Log) string {
	text := fmt.Appendf(nil, "%x %x %v", l.ID(), l.Values("ACLs"), l.Defaults())
	for _, st := range l.Streams() {
		text = fmt.Appendf(text, "\n%s %x %v", st.Name, st.ID, st.Config)
		for _, leader := range l.Leaders(st.Name) {
			text = fmt.Appendf(text, " %d/%s/%d", leader.Shard, leader.Owner, leader.Epoch)
		}
	}
	return string(text)
}

// copyRig has three shards in a bubble.
type copyRig struct {
	*testShards
	t *testing.T
}

func withCopyRig(t *testing.T, adjust func(*Options), test func(copyRig)) {
	synctest.Test(t, func(t *testing.T) { test(copyRig{newTestShards(t, 3, adjust), t}) })
}

func (c copyRig) at(shard Shard) *rig { return &rig{Log: c.Log(shard), t: c.t} }

func (c copyRig) putACL(through Shard, key, value string) {
	r := c.at(through)
	commit, err := r.PutValues(c.t.Context(), "ACLs", map[string][]byte{key: []byte(value)})
	r.must(err)
	r.must(commit.Wait(c.t.Context()))
}

func (c copyRig) expectCopies() {
	c.t.Helper()
	for _, s := range c.Root().Shards() {
		if got, want := describeCopies(c.Log(s.Shard)), describeCopies(c.Root()); got != want {
			c.t.Fatalf("shard %d has\n%s\nwant\n%s", s.Shard, got, want)
		}
	}
}

func TestAnyShardChangesDefinitions(t *testing.T) {
	withCopyRig(t, nil, func(c copyRig) {
		ctx := c.t.Context()
		c.Intercept(func(Shard, Shard, string) error {
			time.Sleep(time.Millisecond)
			return nil
		})
		r := c.at(1)
		r.create("s", 2, nil)
		c.expectCopies()
		_, err := r.Create(ctx, Stream{Name: "s", Partitions: 1}, false)
		r.fails(err, ErrExists)
		r.must(r.Alter(ctx, "s", false, func(st *Stream) error {
			st.Partitions = 6
			return nil
		}))
		for i, leader := range r.Leaders("s") {
			if leader.Shard != Shard(i%3) || leader.Local != (i%3 == 1) || leader.Owner != fmt.Sprint("broker-", i%3) {
				c.t.Errorf("partition %d has the leader %+v", i, leader)
			}
		}
		r.must(r.ChangeDefaults(ctx, Config{"retention.ms": "5000"}, nil, false))
		c.putACL(2, "key", "value")
		c.expectCopies()
		c.Intercept(nil)
		c.Add()
		c.Settle()
		c.expectCopies()
		r.must(r.Delete(ctx, r.Streams()[0]))
		c.expectCopies()
		if len(r.Streams()) != 0 || string(r.Value("ACLs", "key")) != "value" || len(r.Defaults().Stored) != 1 {
			c.t.Errorf("the shards have %s", describeCopies(r.Log))
		}
	})
}

func TestNewOwnerRaisesOnlyItsEpochs(t *testing.T) {
	withCopyRig(t, nil, func(c copyRig) {
		c.at(Root).create("s", 3, nil)
		for shard := range Shard(3) {
			before := c.Root().Leaders("s")
			c.at(shard).must(c.Log(shard).sealActive(c.t.Context()))
			c.Restart(shard)
			c.Settle()
			c.expectCopies()
			for i, leader := range c.Root().Leaders("s") {
				if (leader.Epoch > before[i].Epoch) != (Shard(i) == shard) {
					c.t.Errorf("a failover of shard %d has changed %+v to %+v", shard, before[i], leader)
				}
			}
		}
	})
}

func TestStoppedShardBlocksNothingAndCatchesUp(t *testing.T) {
	withCopyRig(t, func(o *Options) { o.testing.maxQueue = 1000 }, func(c copyRig) {
		r := c.at(Root)
		r.create("s", 3, nil)
		c.putACL(Root, "revoked", "x")
		c.Stop(2)
		began := time.Now()
		for i := range 50 {
			c.putACL(Root, "key", fmt.Sprint(i))
		}
		c.putACL(Root, "revoked", "")
		r.must(r.Delete(c.t.Context(), r.Streams()[0]))
		r.create("later", 4, nil)
		if s := r.Shards()[2]; s.Available || s.Partitions > 0 || s.QueuedBytes > 1300 || time.Since(began) > 0 {
			c.t.Errorf("after %v, the stopped shard is %+v", time.Since(began), s)
		}
		r.must(r.sealActive(c.t.Context()))
		c.Restart(Root)
		c.Start(2)
		c.Settle()
		c.expectCopies()
	})
}

func TestHangingShardDelaysOneDecision(t *testing.T) {
	withCopyRig(t, nil, func(c copyRig) {
		resumed := make(chan struct{})
		defer close(resumed)
		c.Intercept(func(_, to Shard, _ string) error {
			if to == 2 {
				<-resumed
			}
			return nil
		})
		began := time.Now()
		for i := range 5 {
			c.at(Root).create(fmt.Sprint(i), 1, nil)
		}
		if took := time.Since(began); took != copyPatience {
			c.t.Errorf("the decisions took %v", took)
		}
	})
}

func TestShardsReportLoadAndThenIdle(t *testing.T) {
	withCopyRig(t, nil, func(c copyRig) {
		c.at(Root).create("s", 3, nil)
		p := Partition{"s", 1}
		for range 30 {
			c.at(1).write(p, strings.Repeat("x", 1000))
			time.Sleep(101 * time.Millisecond)
		}
		if loads := c.Root().Loads(); len(loads) != 1 || loads[p].WriteBytes < 9000 || loads[p].WriteBytes > 12_000 {
			c.t.Errorf("the loads are %v", loads)
		}
		c.Restart(Root)
		time.Sleep(10 * time.Second)
		if s := c.Root().Shards()[1]; s.DiskBytes < 30_000 || s.Load != (Load{}) {
			c.t.Errorf("a new root knows %+v", s)
		}
		time.Sleep(time.Minute)
		var calls atomic.Int64
		c.Intercept(func(Shard, Shard, string) error {
			calls.Add(1)
			return nil
		})
		commits := c.Root().Stats().Commits + c.Log(1).Stats().Commits
		time.Sleep(time.Hour)
		if more := c.Root().Stats().Commits + c.Log(1).Stats().Commits - commits; more+calls.Load() > 0 {
			c.t.Errorf("idle shards have made %d commits and %d calls", more, calls.Load())
		}
	})
}

func TestQuotaCoversAllShards(t *testing.T) {
	withCopyRig(t, func(o *Options) { o.Quota = 100_000 }, func(c copyRig) {
		r := c.at(Root)
		r.create("large", 3, nil)
		r.create("small", 3, nil)
		for shard := range Shard(3) {
			c.at(shard).write(Partition{"large", int32(shard)}, strings.Repeat("x", 40_000))
		}
		expect := func(want error) {
			for i, leader := range r.Leaders("small") {
				_, err := c.at(leader.Shard).store(Partition{"small", int32(i)}, build(batch.NoProducer, "x"))
				r.fails(err, want)
			}
		}
		time.Sleep(3 * reportInterval)
		expect(ErrUnavailable)
		r.must(r.Delete(c.t.Context(), r.Streams()[0]))
		time.Sleep(2 * time.Minute)
		expect(nil)
	})
}

func TestShareOfProducersCoversAllShards(t *testing.T) {
	withCopyRig(t, func(o *Options) { o.Limits.Producers = 10_000 }, func(c copyRig) {
		c.at(Root).create("s", 3, nil)
		produce := func(token string, shard Shard, id int64) error {
			defer synctest.Wait()
			_, err := c.Log(shard).Append(tenant.NewContext(c.t.Context(), token), Partition{"s", int32(shard)}, build(batch.Producer{ID: id}, "x"))
			return err
		}
		for id := range int64(30) {
			_ = produce("greedy", 1, id)
		}
		time.Sleep(3 * reportInterval)
		c.at(2).fails(produce("greedy", 2, 100), ErrUnavailable)
		c.at(2).must(produce("modest", 2, 101))
	})
}

func TestShardRefusesOutdatedSenders(t *testing.T) {
	withCopyRig(t, nil, func(c copyRig) {
		c.Restart(Root)
		c.Settle()
		id := c.Root().ID()
		for e, want := range map[envelope]error{
			{Cluster: id, To: 1, Epoch: 2}: nil, {Cluster: id, To: 1, Epoch: 1}: ErrUnreachable, {Cluster: [16]byte{1}, To: 1, Epoch: 2}: ErrUnreachable,
		} {
			if err := exchange(c.t.Context(), c.Peers(Root), e, OrdersMethod, delivery{}, new(confirmation)); !errors.Is(err, want) {
				c.t.Errorf("the sender %+v has got %v, want %v", e, err, want)
			}
		}
	})
}

// deposedStore says that another owner has taken over.
type deposedStore struct{ journal.Dir }

func (deposedStore) Confirm(context.Context) error { return journal.ErrFenced }

func TestDeposedRootGivesNoOutdatedAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := copyRig{newTestShards(t, 1, func(o *Options) {
			if o.Shard == Root {
				o.Store = deposedStore{journal.Dir{FS: o.FS, Path: "/"}}
			}
		}), t}
		r := c.at(Root)
		p := r.create("s", 1, Config{"cleanup.policy": "compact"})
		_, err := r.store(p, batch.Build(batch.NoProducer, batch.Record{Key: []byte("k"), Value: []byte("v")}))
		r.must(err)
		later := envelope{Cluster: r.ID(), From: 1}
		r.fails(exchange(t.Context(), c.Peers(1), later, string(describePartitions), describeRequest{}, new([]description)), ErrUnreachable)

		other := c.at(c.Add())
		r.fails(other.DeleteRecords(t.Context(), map[Partition]int64{p: 2}), ErrUnavailable)
		_, err = other.read(p, 0)
		r.fails(err, ErrUnavailable)
	})
}

// An unclean recovery can take any shard back to an earlier state.
func TestShardsRejoinAfterLosingWrites(t *testing.T) {
	for victim := range Shard(2) {
		var current, earlier *vfs.MemFS
		withCopyRig(t, func(o *Options) {
			if o.Shard == victim && earlier != nil {
				o.FS = earlier
			} else if o.Shard == victim {
				current = o.FS.(*vfs.MemFS)
			}
		}, func(c copyRig) {
			earlier = current.CrashClone(vfs.CrashCloneCfg{})
			for i := range 4 {
				c.at(Root).create(fmt.Sprint(i), 3, nil)
			}
			c.Restart(victim)
			c.Settle()
			c.at(Root).create("later", 3, nil)
			c.expectCopies()
		})
	}
}

func TestUnspreadLogStoresNothingAboutShards(t *testing.T) {
	r := newRig(t, Options{Owner: "broker"})
	r.must(r.RaiseEpoch(t.Context(), 0))
	p := r.create("s", 2, nil)
	r.write(p, "a", "b")
	r.must(r.DeleteRecords(t.Context(), map[Partition]int64{p: 1}))
	r.must(r.sealActive(t.Context()))
	for name, data := range r.files() {
		for _, key := range []string{"shards", "queues", "cursor", "staging", "moves"} {
			if strings.Contains(string(data), key) {
				t.Errorf("%s has the key %q, which earlier releases refuse", name, key)
			}
		}
	}
	r.close()
	r.options.Shard = 1
	if r.open() == nil {
		t.Error("the files of the root were opened as another shard")
	}
}
