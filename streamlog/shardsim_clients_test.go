package streamlog

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
)

func (c *simClient) move(wait bool, to Shard, partitions ...Partition) {
	targets := map[Partition]Shard{}
	for _, p := range partitions {
		targets[p] = to
	}
	_ = c.request(theRoot, func(l *Log) error {
		if len(l.Shards()) < simShards {
			return ErrUnavailable
		}
		if err := l.Move(c.ctx, targets); err != nil || !wait {
			return err
		}
		return l.AwaitMoves(c.ctx, partitions)
	})
}

func (c *simClient) runMoves() {
	for i := c.n(4); i < 6 && c.think(); i++ {
		p := c.anyPartition()
		c.move(c.chance(2), c.anyShard(), p, c.anyPartition())
		if c.chance(8) {
			_ = c.request(theRoot, func(l *Log) error { return l.CancelMoves(c.ctx, []Partition{p}) }, ErrNoMove)
		}
	}
}

// runFailures sometimes keeps a shard down for longer than any request waits.
func (c *simClient) runFailures() {
	for i := c.n(3); i < 3 && c.pause(c.dice, 300*time.Millisecond); i++ {
		down := c.upTo(300 * time.Millisecond)
		if c.chance(25) {
			down = 12 * time.Second
		}
		c.shards[c.anyShard()].fail(down)
	}
}

func (c *simClient) runMaintenance() {
	for i := 0; i < 4 && c.think(); i++ {
		c.maintain(c.anyShard())
	}
}

// maintain compacts, rewrites and offloads. Clients take turns, because a goroutine that waits for a mutex stops the clock.
func (c *simClient) maintain(shard Shard) {
	s := c.shards[shard]
	s.maintaining <- struct{}{}
	defer func() { <-s.maintaining }()
	l := s.serving.Load()
	if l == nil {
		return
	}
	results := []error{l.Compact(c.ctx), l.Maintain(c.ctx)}
	if c.chance(3) {
		results = append(results, l.sealActive(c.ctx), l.offload(c.ctx))
	}
	for _, err := range results {
		if err != nil && !isTemporary(err) && s.owner.Load() == l {
			c.violation("the maintenance of shard %d has failed: %v", shard, err)
		}
	}
	l.inspect(func(s *state) {
		for p := range s.streamPartitions() {
			if p.foreign && len(p.spans) > 0 && p.spans[0].file != nil && p.spans[0].file.Object != "" {
				c.covered.add("offloaded closed range")
			}
		}
	})
}

// runConsumer follows a partition through any shard. What it has seen must never change.
func (c *simClient) runConsumer() {
	c.consumed.from = c.anyPartition()
	for i := 0; i < 8 && c.think(); i++ {
		_ = c.request(c.anyShard, func(l *Log) error { return c.consumed.fetch(l, 150<<c.n(4)) })
	}
}

func (c *simClient) runVersions() {
	for i := 0; i < 3 && c.think(); i++ {
		v := simVersion{requested: time.Now()}
		if c.chance(2) {
			v.at.Time = time.Now().UnixMilli() + int64(c.n(40))
		}
		_ = c.request(theRoot, func(l *Log) (err error) {
			if v.Version, err = l.Version(c.ctx, l.Catalog().ByName[outputStream], v.at); err != nil {
				return err
			}
			return l.Confirm(c.ctx)
		})
		c.covered.add("version")
		c.versions = append(c.versions, v)
	}
}

// runBackup also writes a chain of records, each of which is sent after the one before was acknowledged.
func (c *simClient) runBackup() {
	c.pause(c.dice, 200*time.Millisecond)
	var chain sync.WaitGroup
	defer chain.Wait()
	chain.Go(func() {
		writer := c.client("chain")
		for range 8 {
			w := c.begin(writer.name, writer.anyPartition())
			_, _, _ = writer.send(TxnProducer{}, w.partitions[0], []batch.Batch{w.batch(batch.Producer{ID: 1<<40 + int64(w.id)})})
			c.acknowledge(w)
		}
	})
	c.backupBegan = time.Now()
	_ = c.request(theRoot, func(l *Log) error {
		var archive bytes.Buffer
		err := l.Backup(c.ctx, &archive)
		if err == nil {
			c.backup = archive.Bytes()
		} else if c.shards[Root].owner.Load() != l {
			return ErrClosed
		}
		return err
	}, ErrUnavailable)
}

// runTable moves a compacted partition back and forth, with compaction and failures in between.
func (c *simClient) runTable() {
	const tombstones = 300 * time.Millisecond
	p := Partition{"table", 0}
	c.create(p.Stream, 1, Config{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": "1",
		"delete.retention.ms": fmt.Sprint(tombstones.Milliseconds())})
	want := map[string]string{}
	written := map[string]bool{}
	check := func() {
		began := time.Now()
		got := map[string]string{}
		keys := map[string]bool{}
		for _, r := range c.read(p, 0) {
			fold(got, []keyed{r.keyed})
			keys[r.key] = true
		}
		// A slow reader may see a value, and then miss its tombstone.
		if !maps.Equal(got, want) && (time.Since(began) < tombstones/2 || !c.faulty.Load()) {
			c.violation("the compacted stream has %v, want %v", got, want)
		}
		if len(keys) < len(written) {
			c.covered.add("expired tombstone")
		}
	}
	for round := int32(0); round < 5 && c.think(); round++ {
		records := make([]batch.Record, 2)
		for i := range records {
			records[i].Key = []byte{'a' + byte(c.n(4))}
			if round == 0 || c.chance(2) {
				records[i].Value = fmt.Append(nil, round, i)
			}
			fold(want, []keyed{keyedOf(records[i])})
			written[string(records[i].Key)] = true
		}
		_, _, _ = c.send(TxnProducer{}, p, []batch.Batch{batch.Build(batch.Producer{ID: 1, Sequence: 2 * round}, records...)})
		elapse(time.Duration(c.n(2)) * (tombstones + 50*time.Millisecond))
		c.disturb(p, check)
	}
	c.finally(check)
}

// disturb moves a partition and maintains its shards while a function reads it.
func (c *simClient) disturb(p Partition, read func()) {
	var others sync.WaitGroup
	defer others.Wait()
	others.Go(func() {
		other := c.client(c.name + " moves")
		other.think()
		other.move(true, other.anyShard(), p)
		if other.chance(5) {
			c.shards[other.anyShard()].fail(0)
		}
	})
	others.Go(func() {
		other := c.client(c.name + " maintenance")
		other.maintain(other.leaderOf(p)())
		other.maintain(other.anyShard())
	})
	if c.think() {
		read()
	}
}

// runQueue deletes the oldest records of a partition that moves, under a reader. Each record has its offset as its value.
func (c *simClient) runQueue() {
	p := Partition{"queue", 0}
	c.create(p.Stream, 1, nil)
	var end int64
	var deleting, deleted atomic.Int64
	check := func() {
		least := deleted.Load()
		r := c.rangeOf(p)
		if r.End != end || r.Start < least || r.Start > deleting.Load() {
			c.violation("the queue has the offsets %v, want %d to %d", r, least, end)
		}
		for _, record := range c.read(p, r.Start, ErrOutOfRange) {
			if record.offset != r.Start || record.value != fmt.Sprintf("%200d", r.Start) {
				c.violation("the queue has %v at offset %d", record, r.Start)
			}
			r.Start++
		}
		if r.Start < end && r.Start >= deleting.Load() {
			c.violation("the queue has lost offset %d", r.Start)
		} else if r.Start < end {
			c.covered.add("trim under a reader")
		}
	}
	for round := 0; round < 4 && c.think(); round++ {
		var batches []batch.Batch
		for range 3 {
			batches = append(batches, build(batch.Producer{ID: 2, Sequence: int32(end)}, fmt.Sprintf("%200d", end), fmt.Sprintf("%200d", end+1)))
			end += 2
		}
		_, _, _ = c.send(TxnProducer{}, p, batches)
		var trim sync.WaitGroup
		trim.Go(func() {
			other := c.client("queue deletion")
			other.think()
			before := deleting.Add(int64(other.n(7)))
			_ = other.request(other.anyShard, func(l *Log) error { return l.DeleteRecords(c.ctx, map[Partition]int64{p: before}) })
			deleted.Store(before)
		})
		c.disturb(p, check)
		trim.Wait()
	}
	c.finally(check)
}

// runRecreation deletes a stream during a move and while a shard is down, and creates another with its name.
func (c *simClient) runRecreation() {
	p := Partition{recreatedStream, 1}
	for round := 0; c.think(); round++ {
		c.create(p.Stream, 3, nil)
		value := strconv.Itoa(round)
		_, _, _ = c.send(TxnProducer{}, p, []batch.Batch{build(batch.Producer{ID: 3}, value)})
		c.move(c.chance(2), c.anyShard(), p)
		if got := c.read(p, 0); len(got) != 1 || got[0].value != value {
			c.violation("stream number %d of one name has the records %v", round, got)
		}
		if round == 2 {
			return
		}
		c.shards[c.anyShard()].fail(c.upTo(time.Second))
		c.move(false, c.anyShard(), p)
		_ = c.request(theRoot, func(l *Log) error {
			_, err := l.PutValues(c.ctx, "ACLs", map[string][]byte{strconv.Itoa(round - 1): nil, value: make([]byte, 500)})
			defer l.inspect(func(*state) {
				if l.mu.queues.Status(1).Stale || l.mu.queues.Status(2).Stale {
					c.covered.add("stale shard")
				}
			})
			return errors.Join(err, l.Delete(c.ctx, l.Catalog().ByName[p.Stream]))
		}, ErrNotFound)
	}
}
