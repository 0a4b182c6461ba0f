package kafka

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// reader reads the partitions of one subtask, in turn, a batch of each.
type reader[T any] struct {
	*source[T]
	ctx     *operator.ReaderContext
	in      *inbox
	outage  *outage
	client  *kgo.Client // made with the first split
	cancel  context.CancelFunc
	running context.Context // of the poller
	told    *progress       // nil until there is something to tell
	poller  sync.WaitGroup
	// sizing orders the changes of the fetch size: Add lowers it, and the poller raises it when it knows all leaders.
	sizing  sync.Mutex
	leaders map[int32]bool // brokers that partitions are fetched from; the poller's
	open    []*open
	ended   []position // that CommitTo tells of
	turn    int
	last    Record // topic, partition and offset of the last record
	first   int64  // offset of the first good one of the last Read
	good    int    // how many there were

	consumed consumed
}

// open is a partition in reading.
type open struct {
	position
	id     string
	paused bool
	chunk  chunk // in hand
	at     int   // the next record of it
}

func newReader[T any](s *source[T], ctx *operator.ReaderContext) *reader[T] {
	r := &reader[T]{source: s, ctx: ctx, in: newInbox(&s.sourceOptions, ctx.Log, ctx.Wake), cancel: func() {}, leaders: map[int32]bool{}}
	r.outage = &outage{limit: s.clientOptions.outage, brokers: s.brokers, log: ctx.Log, metrics: ctx.Metrics, over: ctx.Wake}
	r.last.Offset = -1
	return r
}

func (r *reader[T]) Add(s operator.Split) error {
	p, err := parsePosition(s)
	if err != nil {
		return err
	}
	if !r.reads(p.Topic) {
		// Sources of sources come here: the others are told before by the enumerator.
		return &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("kafka: the job has started to read topic %q, which the source no longer names: "+
			"add the topic back, or reset the source by giving it another id (sdk.ID) and using --allow-dropped-state", p.Topic)}
	}
	o := &open{position: p, id: s.ID}
	r.open = append(r.open, o)
	if o.End >= 0 && o.Next >= o.End {
		return nil // Read says that it is done
	}
	r.sizing.Lock()
	if r.client != nil { // The partition may be on another broker.
		r.client.UpdateFetchMaxBytes(r.fetchBytes(manyBrokers), r.fetchBytes(manyBrokers))
	}
	r.in.open(p)
	r.sizing.Unlock()
	offset := kgo.NewOffset().At(p.Next).WithEpoch(p.LeaderEpoch)
	if p.Earliest {
		offset = kgo.NewOffset().AtStart()
	}
	at := map[string]map[int32]kgo.Offset{p.Topic: {p.Partition: offset}}
	if r.client != nil {
		r.client.AddConsumePartitions(at)
	} else if err := r.connect(at); err != nil {
		return err
	}
	r.consumed.publish(r.client, o)
	return nil
}

// connect makes the client and starts the poller.
func (r *reader[T]) connect(at map[string]map[int32]kgo.Offset) error {
	isolation := kgo.ReadCommitted()
	if r.uncommitted {
		isolation = kgo.ReadUncommitted()
	}
	client, err := r.source.client(
		kgo.ConsumePartitions(at),
		kgo.ConsumeResetOffset(r.lost.reset()),
		kgo.KeepControlRecords(),
		kgo.KeepRetryableFetchErrors(),
		kgo.FetchIsolationLevel(isolation),
		// Little, until it is known how many brokers share the buffer: see check.
		kgo.FetchMaxBytes(r.fetchBytes(manyBrokers)),
		kgo.FetchMaxPartitionBytes(r.fetchBytes(manyBrokers)),
		// A broker answers one fetch at a time: a partition that is added or
		// resumed waits for the answer to those that have nothing new.
		kgo.FetchMaxWait(500*time.Millisecond),
		kgo.WithHooks(r.outage),
	)
	if err != nil {
		return err
	}
	r.client = client
	ctx, cancel := context.WithCancel(r.ctx.Context)
	r.cancel = cancel
	r.running = ctx
	r.poller.Go(func() { r.in.poll(ctx, client, r.check) })
	if r.bounded() {
		watch := &endWatch{sourceOptions: &r.sourceOptions, in: r.in, client: client}
		r.poller.Go(func() { watch.run(ctx) })
	}
	return nil
}

// manyBrokers is more than most clusters have.
const manyBrokers = 64

// fetchBytes is what one answer of a broker may have, in bytes. The client holds one of each
// broker, and all of them a quarter of the buffer; the inbox stops at half of it, and takes what
// the client holds then.
func (o *clientOptions) fetchBytes(brokers int) int32 {
	return int32(min(max(o.buffer/4/brokers, 1), 16<<20))
}

func (r *reader[T]) Read(into *operator.Records[T], limit int) (operator.Status, error) {
	if err := r.outage.failure(); err != nil {
		return operator.Status{}, err
	}
	for range r.open {
		r.turn = (r.turn + 1) % len(r.open)
		o := r.open[r.turn]
		if o.paused {
			continue
		}
		if o.at == len(o.chunk.records) && !o.done() {
			c, err := r.in.take(o.partition())
			if err != nil {
				return operator.Status{}, err
			}
			if len(c.records) == 0 && c.ended == endedNot {
				continue
			}
			o.chunk = c
			o.at = 0
			if c.ended == endedGone {
				o.End = o.Next
			}
		}
		err := r.read(o, into, limit)
		r.consumed.publish(r.client, o)
		return operator.More, err
	}
	return operator.WaitForWake, r.in.failure()
}

func (o *open) done() bool { return o.End >= 0 && o.Next >= o.End }

// read reads up to limit records of the chunk in hand.
func (r *reader[T]) read(o *open, into *operator.Records[T], limit int) error {
	before := o.Next
	into.Split = o.id
	if o.chunk.ended == endedRest {
		o.Next = o.End
		o.LeaderEpoch = -1
		o.Earliest = false
	}
	for ; limit > 0 && o.at < len(o.chunk.records) && !o.done(); limit-- {
		rec := o.chunk.records[o.at]
		o.chunk.records[o.at] = nil // its memory is freed with the batch
		o.at++
		if o.End >= 0 && rec.Offset >= o.End {
			// the records in between are gone, by compaction say
			o.Next = o.End
			o.LeaderEpoch = rec.LeaderEpoch
			break
		}
		o.Next = rec.Offset + 1
		o.LeaderEpoch = rec.LeaderEpoch
		o.Earliest = false
		if rec.Attrs.IsControl() {
			continue
		}
		if err := r.decodeOne(rec, into); err != nil {
			return err
		}
	}
	if o.at == len(o.chunk.records) && o.at > 0 {
		r.in.done(o.partition(), o.chunk)
		o.chunk = chunk{}
		o.at = 0
	}
	if o.End >= 0 {
		into.Progress = max(min(o.Next, o.End)-min(before, o.End), 0) // a log that was cut off is read from before
	}
	if o.done() {
		into.Done = true
		r.in.drop(o.partition())
		if r.client != nil {
			// Not removed: that would throw away what was fetched of others.
			r.client.PauseFetchPartitions(map[string][]int32{o.Topic: {o.position.Partition}})
		}
		r.open = slices.DeleteFunc(r.open, func(p *open) bool { return p == o })
		if r.group != "" && o.chunk.ended != endedGone {
			r.ended = append(r.ended, o.position)
		}
	}
	return nil
}

func (r *reader[T]) decodeOne(rec *kgo.Record, into *operator.Records[T]) error {
	r.last = Record{
		Topic: rec.Topic, Partition: rec.Partition, Offset: rec.Offset,
		Key: rec.Key, Value: rec.Value, Headers: rec.Headers, Time: flow.MinTime,
	}
	if milli := rec.Timestamp.UnixMilli(); milli >= 0 {
		r.last.Time = flow.Time(milli * 1000)
	}
	into.Bytes += int64(len(rec.Key) + len(rec.Value))
	v, err := r.decode(r.last)
	if err != nil {
		return r.ctx.Bad(operator.BadRecord{
			Operator: r.ctx.Name, Where: r.last.Where(), Reason: err.Error(), Time: r.last.Time,
			Raw: slices.Clone(rec.Value[:min(len(rec.Value), operator.MaxBadRaw)]),
		})
	}
	into.Append(v, r.last.Time)
	if r.good = len(into.Values); r.good == 1 {
		r.first = rec.Offset
	}
	return nil
}

// Place is where record i of the last Read is. Between offsets there may be some that are no records.
func (r *reader[T]) Place(i int) string {
	first, last := r.first, r.last.Offset
	switch {
	case r.good == 0:
		return ""
	case i >= 0 && last-first+1 == int64(r.good):
		return where(r.last.Topic, r.last.Partition, first+int64(i))
	case first == last:
		return r.last.Where()
	}
	return fmt.Sprintf("%s to %d", where(r.last.Topic, r.last.Partition, first), last)
}

func (r *reader[T]) Where() string {
	if r.last.Offset < 0 {
		return "before the first record"
	}
	return r.last.Where()
}

func (r *reader[T]) Snapshot() ([]operator.Split, error) {
	splits := make([]operator.Split, 0, len(r.open))
	for _, o := range r.open {
		s, err := o.split()
		if err != nil {
			return nil, err
		}
		splits = append(splits, s)
	}
	return splits, nil
}

func (r *reader[T]) Pause(split string, paused bool) {
	for _, o := range r.open {
		if o.id != split || o.paused == paused {
			continue
		}
		o.paused = paused
		r.in.pause(o.partition(), paused)
		p := map[string][]int32{o.Topic: {o.position.Partition}}
		switch {
		case r.client == nil:
		case paused:
			r.client.PauseFetchPartitions(p)
		default:
			r.client.ResumeFetchPartitions(p)
		}
	}
}

// Close ends the poller and the client, and waits for both.
func (r *reader[T]) Close() error {
	r.outage.close()
	r.cancel()
	r.told.end()
	if r.client != nil {
		r.client.Close()
	}
	r.poller.Wait()
	return nil
}
