package streamlog

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/internal/base/retry"
)

// PartitionStatus is what the leader of a partition knows about its records.
type PartitionStatus struct {
	Range
	// Stable is the last stable offset, and Bytes estimates the stored size of the records.
	Stable, Bytes int64
	// RemoteBytes is the part of Bytes that other shards store, in a number of ClosedRanges.
	RemoteBytes  int64
	ClosedRanges int
	// Err is the only field that is set if the partition does not exist, or if its leader does not answer.
	Err error
}

// describePartitions returns a description for each partition of the request.
const describePartitions Method[describeRequest, []description] = "describe"

// silencePatience is how long a description waits for a shard that cannot be reached. That covers the handover of a whole
// shard, and does not hold up the other shards' answers for a failover.
const silencePatience = time.Second

type describeRequest struct {
	Partitions []partitionID
	// With Settled, which only the root sets, the shard first applies the orders up to Cursor.
	Settled bool
	Cursor  uint64
	// FirstAt asks for the first record from a timestamp on.
	FirstAt *int64
	// sample is set by [Log.sampleLeaders], and is not sent.
	sample bool
}

type description struct {
	_msgpack                               struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	Leads                                  bool
	Start, End, Stable, Bytes, RemoteBytes int64
	ClosedRanges                           int
	// Wanted is the offset to which holds should advance, and Overdue the one that two runs of retention have asked for.
	Wanted, Overdue int64
	Compacting      bool
	Found           *Timestamped
	err             error
}

func (p *partition) describe() description {
	d := description{Leads: true, Start: p.Start, End: p.End, Stable: p.stable(), Bytes: p.size(), ClosedRanges: len(p.moves.Elsewhere),
		Wanted: p.expired, Overdue: min(p.overdue, p.expired), Compacting: p.compactingUntil > 0}
	for _, c := range p.moves.Elsewhere {
		reference := c.reference(p.id)
		d.RemoteBytes += reference.bytesFrom(p.Start)
	}
	if p.compaction.Horizon > 0 { // A reader may have fetched records that an earlier policy has compacted since.
		d.Wanted = max(d.Wanted, p.rewrittenEnd())
	}
	return d
}

func (d description) status() PartitionStatus {
	return PartitionStatus{Range{d.Start, d.End}, d.Stable, d.Bytes, d.RemoteBytes, d.ClosedRanges, d.err}
}

// LocalStatus describes a partition without a request. The error is [ErrNotLeader] if another shard leads it.
func (l *Log) LocalStatus(of Partition) PartitionStatus {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, p, err := l.mu.state.lookupReadable(of)
	if err != nil {
		return PartitionStatus{Err: err}
	}
	return p.describe().status()
}

// Describe returns the status of each of some partitions, with one request to each of their leaders. It waits for moves.
func (l *Log) Describe(ctx context.Context, of []Partition) []PartitionStatus {
	return statusesOf(l.askLeaders(ctx, of, describeRequest{}))
}

func statusesOf(described []description) []PartitionStatus {
	all := make([]PartitionStatus, len(described))
	for i, d := range described {
		all[i] = d.status()
	}
	return all
}

// DescribeStream is like [Log.Describe] for all partitions of a stream.
func (l *Log) DescribeStream(ctx context.Context, of Stream) []PartitionStatus {
	return l.Describe(ctx, partitionNames(of.Name, of.Partitions))
}

func partitionNames(stream string, n int32) []Partition {
	all := make([]Partition, n)
	for i := range n {
		all[i] = Partition{stream, i}
	}
	return all
}

// FirstAtAll is like [Reader.FirstAt] for many partitions, with one request to each of their leaders.
func (l *Log) FirstAtAll(ctx context.Context, of []Partition, t int64) (all []Timestamped, _ error) {
	for _, d := range l.askLeaders(ctx, of, describeRequest{FirstAt: &t}) {
		if d.err != nil {
			return nil, d.err
		}
		all = append(all, *d.Found)
	}
	return all, nil
}

// samplePatience is how long a sample waits for a shard, and how long later ones then leave it out.
const samplePatience = 3 * time.Second

// Sample is like [Log.Describe] for a metric. A shard that is down delays only the first of many
// calls, so that metrics remain available during a failure.
func (l *Log) Sample(of []Partition) []PartitionStatus { return statusesOf(l.sampleLeaders(of)) }

func (l *Log) sampleLeaders(of []Partition) []description {
	ctx, cancel := context.WithTimeout(l.ctx, samplePatience)
	defer cancel()
	return l.askLeaders(ctx, of, describeRequest{sample: true})
}

// inquiry collects the descriptions of some partitions.
type inquiry struct {
	log     *Log
	names   []Partition
	answers []description
	// template has the fields that all requests share.
	template describeRequest
}

// question is the request to one shard, with the indexes of its partitions in the inquiry.
type question struct {
	describeRequest
	indexes []int
}

func (l *Log) askLeaders(ctx context.Context, of []Partition, template describeRequest) []description {
	q := inquiry{l, of, make([]description, len(of)), template}
	open := make([]int, len(of))
	for i := range open {
		open[i] = i
	}
	backoff := retry.Backoff{Min: 2 * time.Millisecond, Max: 250 * time.Millisecond}
	started := time.Now()
	for failures := 1; ; failures++ {
		questions := q.route(open)
		var calls sync.WaitGroup
		for _, shard := range slices.Sorted(maps.Keys(questions)) {
			calls.Go(func() { q.ask(ctx, shard, questions[shard]) })
		}
		calls.Wait()
		waited := time.Since(started)
		open = slices.DeleteFunc(open, func(i int) bool {
			err := q.answers[i].err
			return !(errors.Is(err, ErrNotLeader) && waited < leaderPatience || errors.Is(err, ErrUnreachable) && waited < silencePatience)
		})
		if len(open) == 0 || l.ctx.Err() != nil || retry.Sleep(ctx, backoff.Limit(failures)) != nil {
			break
		}
	}
	for i, d := range q.answers {
		if errors.Is(d.err, ErrNotLeader) || errors.Is(d.err, ErrUnreachable) {
			q.answers[i].err = noLeader(of[i], d.err)
		}
	}
	return q.answers
}

// route answers what it can from the log's own state, and returns the questions for the rest.
func (q *inquiry) route(open []int) map[Shard]*question {
	questions := map[Shard]*question{}
	q.log.inspect(func(s *state) {
		queues := s.shards.queues
		settled := q.template.Settled && s.spread()
		for _, i := range open {
			_, p, err := s.lookup(q.names[i])
			switch {
			case err != nil:
				q.answers[i] = description{err: err}
			case settled && (queues.Moving(p.id) != nil || queues.Status(p.home.Shard).Stale):
				q.answers[i] = description{err: ErrNotLeader}
			case !p.foreign && !settled && q.template.FirstAt == nil:
				q.answers[i] = p.describe()
			case q.template.sample && time.Now().Before(q.log.mu.moves.silentUntil[p.home.Shard]):
				q.answers[i] = description{err: ErrUnavailable}
			default:
				to := questions[p.home.Shard]
				if to == nil {
					to = &question{describeRequest: q.template}
					to.Cursor = queues.Status(p.home.Shard).Last
					questions[p.home.Shard] = to
				}
				to.Partitions = append(to.Partitions, p.id)
				to.indexes = append(to.indexes, i)
			}
		}
	})
	return questions
}

func (q *inquiry) ask(ctx context.Context, shard Shard, asked *question) {
	if asked.FirstAt == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, leaderPatience)
		defer cancel()
	}
	all, err := describePartitions.Call(ctx, q.log, shard, asked.describeRequest)
	q.log.inspect(func(*state) {
		if err == nil {
			delete(q.log.mu.moves.silentUntil, shard)
		} else if asked.sample {
			q.log.mu.moves.silentUntil[shard] = time.Now().Add(samplePatience)
		}
	})
	for at, i := range asked.indexes {
		if err == nil && at < len(all) && all[at].Leads {
			q.answers[i] = all[at]
		} else {
			q.answers[i] = description{err: cmp.Or(err, ErrNotLeader)}
		}
	}
}

func (l *Log) serveDescriptions(ctx context.Context, q describeRequest) ([]description, error) {
	if q.Settled {
		if err := l.awaitCursor(ctx, q.Cursor); err != nil {
			return nil, err
		}
	}
	if l.Spread() {
		if err := l.confirmLeader(ctx); err != nil {
			return nil, err
		}
	}
	all := make([]description, len(q.Partitions))
	names := make([]Partition, len(q.Partitions))
	l.inspect(func(s *state) {
		for i, id := range q.Partitions {
			if p := s.partition(id); p != nil && !p.foreign {
				all[i] = p.describe()
				names[i] = s.nameOf(id)
			}
		}
	})
	if q.FirstAt == nil {
		return all, nil
	}
	searches, ctx := errgroup.WithContext(ctx)
	searches.SetLimit(maxSearches)
	for i := range all {
		searches.Go(func() error { return l.findFirstAt(ctx, names[i], *q.FirstAt, &all[i]) })
	}
	return all, searches.Wait()
}

// maxSearches is the number of partitions that a request searches at once, because each may wait for the bucket.
const maxSearches = 8

func (l *Log) findFirstAt(ctx context.Context, in Partition, t int64, d *description) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	r := l.NewReader()
	defer r.Close()
	r.Local = true
	found, err := r.FirstAt(in, t)
	d.Found = &found
	if errors.Is(err, ErrNotLeader) || errors.Is(err, ErrNotFound) {
		d.Leads = false
		return nil
	}
	return err
}
