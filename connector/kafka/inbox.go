package kafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
)

// pollRecords bounds what one poll takes out of the client, so that the inbox is
// not filled beyond its bound by much.
const pollRecords = 8192

// troubleGap is how long a partition must be without errors to count as well
// again: errors of one trouble come more often than this, even those of a broker
// that takes requests and does not answer.
const troubleGap = 30 * time.Second

// errorPause is the pause after a poll that brought errors only: the client, which is told to keep
// them, asks again at once. It is short, as other brokers' answers wait for it too.
const errorPause = 20 * time.Millisecond

// inbox holds what the poller fetched and the reader has not read. The poller
// stops fetching while it holds its bound of bytes; one poll may go beyond.
type inbox struct {
	limit   int
	patient time.Duration // for errors that may pass
	brokers []string
	losing  bool // records that are lost, or a topic that was deleted, are no error
	log     *slog.Logger
	wake    func()
	room    chan struct{} // 1 deep: something was taken
	mu      struct {
		sync.Mutex
		queues map[Partition]*queue
		bytes  int        // in queues that are not paused
		fresh  []position // that nobody has looked at
		err    error
		asking
	}
}

// queue is what is held of one partition.
type queue struct {
	opened position // as it was when reading began
	next   int64    // the offset behind the last record that was fetched, -1 for none yet
	there  there
	rest   rest
	ended  ended
	chunks []chunk
	bytes  int // in chunks, and in the one that the reader has in hand
	paused bool
	// since and last are the first and the last error of a trouble that may pass.
	since, last time.Time
}

// chunk is a run of records of one partition.
type chunk struct {
	records []*kgo.Record
	bytes   int
	ended   ended // why there are no records, and will be none
}

// ended is why nothing comes of a partition any more.
type ended uint8

const (
	endedNot  ended = iota
	endedRest       // nothing is left before the split's end
	endedGone       // the topic was deleted
)

func newInbox(o *sourceOptions, log *slog.Logger, wake func()) *inbox {
	in := &inbox{limit: max(o.buffer/2, 1), patient: o.outage, brokers: o.brokers, losing: o.lost != LostFails, log: log, wake: wake, room: make(chan struct{}, 1)}
	in.mu.queues = map[Partition]*queue{}
	return in
}

// poll fills the inbox until ctx ends. Partitions that are new are looked at by check
// before anything of them is put.
func (in *inbox) poll(ctx context.Context, client *kgo.Client, check func(context.Context, []position) error) {
	known := func() bool {
		if fresh := in.unseen(); len(fresh) > 0 {
			if err := check(ctx, fresh); err != nil {
				in.fail(err)
				return false
			}
			in.wake() // The partitions may be empty.
		}
		return ctx.Err() == nil
	}
	quiet := time.AfterFunc(endWait, in.wake) // After endWait, all partitions count as empty.
	defer quiet.Stop()
	for in.wait(ctx) && known() {
		polling, interrupt := context.WithCancel(ctx)
		in.ask(interrupt)
		quiet.Reset(endWait)
		fetches := client.PollRecords(polling, pollRecords)
		interrupted := polling.Err() != nil && len(fetches) == 1 && fetches.Empty() && errors.Is(fetches.Err0(), context.Canceled)
		interrupt()
		if ctx.Err() != nil || fetches.IsClientClosed() {
			return
		}
		if interrupted {
			continue
		}
		if !known() { // some may have been added meanwhile
			return
		}
		fetches.EachPartition(in.put)
		in.asked(fetches.NumRecords() < pollRecords || client.BufferedFetchRecords() == 0)
		in.wake()
		if fetches.Empty() {
			_ = retry.Sleep(ctx, errorPause) // The loop notices that ctx has ended.
		}
	}
}

// wait waits until there is room. It reports false when ctx has ended.
func (in *inbox) wait(ctx context.Context) bool {
	for {
		in.mu.Lock()
		full := in.mu.bytes >= in.limit
		in.mu.Unlock()
		if !full {
			return ctx.Err() == nil
		}
		select {
		case <-in.room:
		case <-ctx.Done():
			return false
		}
	}
}

func (in *inbox) put(f kgo.FetchTopicPartition) {
	c := chunk{records: f.Records}
	for _, r := range f.Records {
		c.bytes += recordBytes(r)
	}
	in.mu.Lock()
	lost := in.putLocked(f, c)
	in.mu.Unlock()
	in.tell(Partition{f.Topic, f.Partition}, lost)
}

func (in *inbox) putLocked(f kgo.FetchTopicPartition, c chunk) (lost gap) {
	if f.Partition < 0 { // an error of the whole topic: the client may not fetch its partitions yet
		for p, q := range in.mu.queues {
			if p.Topic == f.Topic && in.mu.err == nil {
				in.mu.err = in.troubleLocked(p, q, f.Err)
			}
		}
		return gap{}
	}
	p := Partition{f.Topic, f.Partition}
	q := in.mu.queues[p]
	if q == nil {
		return gap{} // of a split that is at its end
	}
	if cut, ok := errors.AsType[*kgo.ErrDataLoss](f.Err); ok && in.losing {
		q.next = cut.ResetTo // where the client goes on
		lost = gap{"kafka: the brokers have lost records that were already read; reading the records that now have their offsets", cut.ResetTo, cut.ConsumedTo}
	} else if f.Err != nil && in.mu.err == nil {
		in.mu.err = in.troubleLocked(p, q, f.Err)
	}
	if len(f.Records) == 0 {
		return lost
	}
	if first := min(f.Records[0].Offset, f.LogStartOffset); q.next >= 0 && q.next < first {
		lost = gap{deleted, q.next, first}
	}
	q.next, q.since, q.rest.since = f.Records[len(f.Records)-1].Offset+1, time.Time{}, time.Now()
	q.chunks = append(q.chunks, c)
	q.bytes += c.bytes
	if !q.paused {
		in.mu.bytes += c.bytes
	}
	return lost
}

// gap is a run of offsets whose records were lost, and what to say of it.
type gap struct {
	text     string // "" for none
	from, to int64
}

const deleted = "kafka: records were deleted before they were read"

func (in *inbox) tell(p Partition, lost gap) {
	if lost.text != "" {
		in.log.Warn(lost.text, "partition", p.String(), "from", lost.from, "to", lost.to)
	}
}

// skip notes that a partition's records before an offset are gone.
func (in *inbox) skip(p Partition, to int64) {
	var lost gap
	in.mu.Lock()
	if q := in.mu.queues[p]; q != nil && q.next < to {
		lost = gap{deleted, q.next, to}
		q.next = to
	}
	in.mu.Unlock()
	in.tell(p, lost)
}

// recordBytes is about the memory that a record holds.
func recordBytes(r *kgo.Record) int { return len(r.Key) + len(r.Value) + 160 }

// troubleLocked decides on a partition's error: nil means to try on.
func (in *inbox) troubleLocked(p Partition, q *queue, err error) error {
	f := &flow.Failure{Domain: flow.DomainExternal, Cause: err}
	if cut, ok := errors.AsType[*kgo.ErrDataLoss](err); ok {
		return cutOff(p, cut, f)
	}
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return lostPosition(p, f)
	}
	if _, ok := errors.AsType[*kerr.Error](err); ok && !kerr.IsRetriable(err) {
		return fmt.Errorf("kafka: reading %s from the brokers %q: %w", p, in.brokers, f)
	}
	now := time.Now()
	if q.since.IsZero() || now.Sub(q.last) > troubleGap {
		q.since = now
	}
	q.last = now
	if now.Sub(q.since) < in.patient {
		return nil
	}
	f.Retryable = true
	if errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID) {
		if in.losing {
			// To look at the topic once more tells whether it is gone, or another has its name.
			again := q.opened
			again.Earliest = true // where it was read to does not matter
			again.unknown = true
			in.mu.fresh = append(in.mu.fresh, again)
			q.since = time.Time{}
			return nil
		}
		return fmt.Errorf("kafka: %s no longer exists on the brokers %q; was the topic deleted, or deleted and recreated? %w", p, in.brokers, f)
	}
	return fmt.Errorf("kafka: reading %s from the brokers %q is still failing after %v: %w", p, in.brokers, in.patient, f)
}

// unseen takes the partitions that are to be looked at.
func (in *inbox) unseen() []position {
	in.mu.Lock()
	defer in.mu.Unlock()
	fresh := in.mu.fresh
	in.mu.fresh = nil
	return fresh
}

func (in *inbox) hasUnseen() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.mu.fresh) > 0
}

// fail ends reading.
func (in *inbox) fail(err error) {
	in.mu.Lock()
	if in.mu.err == nil {
		in.mu.err = err
	}
	in.mu.Unlock()
	in.wake()
}

// open makes room for a partition.
func (in *inbox) open(p position) {
	in.mu.Lock()
	defer in.mu.Unlock()
	q := &queue{opened: p, next: p.Next, rest: rest{since: time.Now(), wait: restWait}}
	if p.Earliest {
		q.next = -1
	}
	in.mu.queues[p.partition()] = q
	in.mu.fresh = append(in.mu.fresh, p)
	if in.mu.interrupt != nil {
		in.mu.interrupt()
	}
	if !in.mu.since.IsZero() {
		in.mu.since = time.Now() // The time without records so far says nothing about this partition.
	}
}

// end notes that nothing more comes of a partition.
func (in *inbox) end(p Partition, why ended) {
	in.mu.Lock()
	if q := in.mu.queues[p]; q != nil {
		q.ended = why
	}
	in.mu.Unlock()
	in.wake()
}

// drop forgets a partition; what is fetched of it later is dropped too.
func (in *inbox) drop(p Partition) {
	in.mu.Lock()
	q := in.mu.queues[p]
	if q != nil && !q.paused {
		in.mu.bytes -= q.bytes
	}
	delete(in.mu.queues, p)
	in.mu.Unlock()
	in.freed()
}

// pause takes a partition out of the bound, or puts it back: what was fetched of
// it must not keep others from being fetched.
func (in *inbox) pause(p Partition, paused bool) {
	in.mu.Lock()
	if q := in.mu.queues[p]; q != nil && q.paused != paused {
		q.paused = paused
		if paused {
			in.mu.bytes -= q.bytes
		} else {
			in.mu.bytes += q.bytes
		}
	}
	in.mu.Unlock()
	in.freed()
}

// take gives the partition's next chunk. It stays counted until done.
func (in *inbox) take(p Partition) (chunk, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	q := in.mu.queues[p]
	if in.mu.err != nil || q == nil {
		return chunk{}, in.mu.err
	}
	if len(q.chunks) == 0 {
		return chunk{ended: q.ended}, nil
	}
	c := q.chunks[0]
	q.chunks[0] = chunk{}
	q.chunks = q.chunks[1:]
	return c, nil
}

// done tells that a chunk's records have been read.
func (in *inbox) done(p Partition, c chunk) {
	in.mu.Lock()
	if q := in.mu.queues[p]; q != nil {
		q.bytes -= c.bytes
		if !q.paused {
			in.mu.bytes -= c.bytes
		}
	}
	in.mu.Unlock()
	in.freed()
}

// failure is the error that ends reading, if there is one.
func (in *inbox) failure() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.mu.err
}

func (in *inbox) freed() {
	select {
	case in.room <- struct{}{}:
	default:
	}
}
