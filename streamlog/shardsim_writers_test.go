package streamlog

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
)

// All clients write to eventStream. outputStream has no Kafka transactions, which would hold its versions back.
const (
	eventStream     = "events"
	outputStream    = "output"
	recreatedStream = "recreated"
	simPartitions   = 2
	simTxnTimeout   = 2 * time.Second
)

var simShared = []Partition{{eventStream, 0}, {eventStream, 1}, {outputStream, 0}, {outputStream, 1}}

func (c *simClient) anyPartition() Partition { return simShared[c.n(len(simShared))] }

// some returns a subset that is not empty.
func (c *simClient) some(of []Partition) []Partition {
	kept := of[c.n(len(of))]
	return slices.DeleteFunc(slices.Clone(of), func(p Partition) bool { return p != kept && c.chance(4) })
}

// send has all batches in flight at once, and returns their offsets and the shard that has acknowledged them.
func (c *simClient) send(by TxnProducer, to Partition, batches []batch.Batch, expected ...error) (offsets []int64, shard Shard, _ error) {
	err := c.request(c.leaderOf(to), func(l *Log) (refused error) {
		shard = l.Shard()
		var inFlight []Appended
		for _, b := range batches[len(offsets):] {
			var a Appended
			if a, refused = l.AppendInTxn(c.ctx, by, to, b); refused != nil {
				break
			}
			inFlight = append(inFlight, a)
			elapse(c.upTo(time.Millisecond))
		}
		for _, a := range inFlight {
			if err := a.Wait(c.ctx); err != nil {
				return err
			}
			offsets = append(offsets, a.Offset)
		}
		return refused
	}, expected...)
	return offsets, shard, err
}

// runProducer is an idempotent producer, which sometimes does not get its acknowledgements.
func (c *simClient) runProducer() {
	id := int64(c.n(1 << 30))
	sequences := map[Partition]int32{}
	for i := 0; i < 7 && c.think(); i++ {
		to := c.anyPartition()
		var writes []*simWrite
		var batches []batch.Batch
		for range []int{1, 1, producerWindow}[c.n(3)] {
			w := c.begin(c.name, to)
			writes = append(writes, w)
			batches = append(batches, w.batch(batch.Producer{ID: id, Sequence: sequences[to]}))
			sequences[to]++
		}
		offsets, first, _ := c.send(TxnProducer{}, to, batches)
		for i, offset := range offsets {
			writes[i].offsets[to] = offset
			c.acknowledge(writes[i])
		}
		if c.chance(2) && c.think() {
			_, second, _ := c.send(TxnProducer{}, to, batches)
			if first != second && len(batches) == producerWindow {
				c.covered.add("five batches repeated after a move")
			}
		}
	}
}

// simProducer is a transactional producer, with either version of the protocol.
type simProducer struct {
	*simClient
	by        TxnProducer
	sequences map[Partition]int32
	late      sync.WaitGroup
}

var txnEnded = []error{ErrProducerFenced, ErrTxnState}

func (c *simClient) runTransactions() {
	p := &simProducer{simClient: c, by: TxnProducer{c.name, NoEpoch, c.chance(2)}}
	defer p.late.Wait()
	usable := false
	for i := 0; i < 4 && c.think(); i++ {
		if !usable {
			_ = p.changeEpoch(func(l *Log) (ProducerEpoch, error) {
				return l.InitProducer(c.ctx, TxnProducer{Name: c.name, ProducerEpoch: NoEpoch}, simTxnTimeout)
			})
		}
		usable = p.transact()
	}
}

// changeEpoch sends a request that ends any transaction, whose markers must be visible when it is answered.
func (p *simProducer) changeEpoch(send func(*Log) (ProducerEpoch, error)) error {
	return p.request(theRoot, func(l *Log) error {
		next, err := send(l)
		if err != nil {
			return err
		}
		p.eachLed(func(name Partition, stored *partition) {
			if stored.txns.openIndex(p.by.ID) >= 0 {
				p.violation("the end of a transaction was answered while it is open in %s", name)
			}
		})
		if next != p.by.ProducerEpoch {
			p.by.ProducerEpoch = next
			p.sequences = map[Partition]int32{}
		}
		return nil
	}, txnEnded...)
}

// transact returns false if the producer has been fenced, or has crashed.
func (p *simProducer) transact() bool {
	w := p.begin(p.name, p.some(simShared[:simPartitions])...)
	w.outcome = TxnAborted
	w.group = p.name
	if !p.by.Version2 && p.request(theRoot, func(l *Log) error { return l.AddToTxn(p.ctx, p.by, w.partitions) }, txnEnded...) != nil {
		return false
	}
	var shard Shard
	for _, to := range w.partitions {
		by := p.by
		b := []batch.Batch{w.batch(batch.Producer{ID: by.ID, Epoch: by.Epoch, Sequence: p.sequences[to]}).InTransaction()}
		p.sequences[to]++
		if p.chance(6) {
			p.covered.add("late transactional write")
			p.late.Go(func() { _, _, _ = p.client(p.name+" late").send(by, to, b, txnEnded...) })
			return false
		}
		offsets, at, err := p.send(by, to, b, txnEnded...)
		if err != nil {
			return false
		}
		w.offsets[to] = offsets[0]
		shard = at
	}
	consumed := map[Partition]Offset{simShared[0]: {Offset: int64(w.id)}}
	if p.request(theRoot, func(l *Log) error { return l.CommitOffsetsInTxn(p.ctx, p.by, w.group, consumed, nil) }, txnEnded...) != nil {
		return false
	}
	if p.chance(25) {
		elapse(simTxnTimeout + time.Second)
	}
	if p.think() && p.leaderOf(w.partitions[len(w.partitions)-1])() != shard {
		p.covered.add("transaction across a move")
	}
	outcome := []TxnState{TxnCommitted, TxnCommitted, TxnAborted}[p.n(3)]
	if p.changeEpoch(func(l *Log) (ProducerEpoch, error) { return l.EndTxn(p.ctx, p.by, outcome) }) != nil {
		p.covered.add("transaction timeout")
		return false
	}
	if outcome == TxnCommitted {
		p.acknowledge(w)
	}
	return true
}

// runJob commits checkpoints to both streams, sometimes in competition with an earlier attempt of the job.
func (c *simClient) runJob() {
	var marker Marker
	for i := uint64(1); i <= 3 && c.think(); i++ {
		w := c.begin(c.name, c.some(simShared)...)
		w.oneTime = true
		next := Marker{Checkpoint: i, Run: c.name}
		var rival sync.WaitGroup
		if c.chance(4) {
			c.covered.add("competing commit")
			rival.Go(func() { c.client(c.name+" rival").commit(w, marker, next, false) })
		}
		c.commit(w, marker, next, c.chance(3) && c.upload(w))
		c.acknowledge(w)
		rival.Wait()
		marker = next
	}
}

func (w *simWrite) uploadID(to Partition) string { return fmt.Sprint(w.id, to.Stream, to.Index) }

func (c *simClient) upload(w *simWrite) bool {
	for _, to := range w.partitions {
		_ = c.request(c.leaderOf(to), func(l *Log) error {
			return l.Upload("", l.Catalog().ByName[to.Stream], w.uploadID(to), 1, []Frame{{to.Index, w.batch(batch.NoProducer)}})
		})
	}
	return c.think()
}

func (c *simClient) commit(w *simWrite, expected, next Marker, uploaded bool) {
	err := c.request(theRoot, func(l *Log) error {
		streams := l.Catalog().ByName
		sink := w.writer + "/sink"
		t, err := l.Begin([]Write{{streams[eventStream], sink, expected, next}, {streams[outputStream], sink, expected, next}}, 400)
		if err != nil {
			return err
		}
		defer t.Close()
		for _, to := range w.partitions {
			write := slices.Index(simShared, to) / simPartitions
			if uploaded {
				err = errors.Join(err, t.AddUpload(write, w.uploadID(to), 1))
			} else {
				err = errors.Join(err, t.Add(write, to.Index, w.batch(batch.NoProducer)))
			}
		}
		return errors.Join(err, t.Commit(c.ctx))
	}, ErrConflict)
	if _, missing := errors.AsType[*MissingUploadsError](err); missing {
		c.covered.add("lost upload")
		c.commit(w, expected, next, false)
	} else if err != nil { // Another attempt has been decided.
		_ = c.request(theRoot, func(l *Log) error {
			streams := l.Catalog().ByName
			return errors.Join(l.AwaitCommits(c.ctx, streams[eventStream]), l.AwaitCommits(c.ctx, streams[outputStream]))
		})
	}
}

// runHTTP sends each request once, because it is not idempotent.
func (c *simClient) runHTTP() {
	for i := 0; i < 3 && c.think(); i++ {
		w := c.begin(c.name+strconv.Itoa(i), c.some(simShared[simPartitions:])...)
		w.oneTime = true
		records := map[int32][]batch.Record{}
		for _, to := range w.partitions {
			records[to.Index] = []batch.Record{{Value: []byte(strconv.Itoa(w.id))}}
		}
		_ = c.request(theRoot, func(l *Log) error {
			offsets, err := l.AppendRecords(c.ctx, l.Catalog().ByName[outputStream], records)
			switch {
			case err == nil:
				for _, to := range w.partitions {
					w.offsets[to] = offsets[to.Index]
				}
				c.acknowledge(w)
			case errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrUnreachable):
				w.outcome = TxnAborted
			case !isTemporary(err):
				return err
			}
			return nil
		})
	}
}
