package kafka

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog"
)

const (
	// maxFetch is the size of the records in one response, unless its first batch is larger.
	maxFetch = 4<<20 - 128<<10
	// smallFetch is the size up to which fetches have a budget of their own, so that the consumers at the end of their
	// partitions do not wait for those with a backlog.
	smallFetch = 60 << 10
	// fetchPatience is how long a larger fetch waits for memory before it becomes a small one.
	fetchPatience = time.Second
	maxFetchWait  = 30 * time.Second
	// outagePause delays an empty response while a shard with older records fails over, because clients retry at once.
	outagePause   = 100 * time.Millisecond
	readCommitted = 1
	// From these versions on, a fetch names its topics by their ids, and is told of new leaders.
	fetchByID      = 13
	fetchWithHints = 16
)

// fetch is a fetch request in progress. It measures the available batches by their index, reserves memory, reads the
// batches, and sends them.
type fetch struct {
	*request
	session *fetchSession
	readers readers
	hints   leaderHints
	// bytes is the size of the measured batches. urgent means that waiting for more is pointless.
	bytes              int
	urgent, outOfRange bool
}

func (r *request) fetch(req *kmsg.FetchRequest) kmsg.Response {
	r.releaseFrame()
	session, err := r.fetchSessionFor(req)
	if err != nil {
		return &kmsg.FetchResponse{ErrorCode: code(err)}
	}
	if session.id == 0 {
		defer session.unwatch()
	}
	f := fetch{request: r, session: session, readers: readers{committed: session.committed}}
	limit := r.fetchLimit(min(int(req.MaxBytes), maxFetch))
	f.await(req, limit)
	if err := f.answer(req, limit); err != nil {
		r.close(err)
	}
	return nil
}

func (f *fetch) answer(req *kmsg.FetchRequest, limit int) error {
	memory, err := f.reserve(limit)
	if err != nil {
		return err
	}
	if f.outOfRange {
		f.confirmRanges()
	}
	records := newLoan(memory, f.bytes)
	defer records.end()
	parts := f.read(records)
	if memory.from == f.largeFetches && len(records.data) > 0 {
		f.lastLargeRead.Store(int64(time.Since(f.started)))
	}
	if f.spread && len(records.data) == 0 && slices.ContainsFunc(parts, func(p *fetchPart) bool { return errors.Is(p.err, streamlog.ErrUnavailable) }) {
		records.end()
		_ = retry.Sleep(f.ctx, min(time.Duration(req.MaxWaitMillis)*time.Millisecond, outagePause))
	}
	return f.send(parts, records)
}

// confirmRanges keeps a consumer that is ahead of a former leader from resetting its offset.
func (f *fetch) confirmRanges() {
	confirmed := confirmations{}
	for _, p := range f.session.inTurn() {
		if errors.Is(p.err, streamlog.ErrOutOfRange) && confirmed.confirm(f.request, p.at) != nil {
			p.err = streamlog.ErrNotLeader
		}
	}
}

// reserve gets the memory for the records. Slow consumers cannot keep that memory (see [loan]), but reads from an
// unreachable bucket can. If no large read has succeeded lately, the fetch therefore shrinks instead of waiting.
func (f *fetch) reserve(limit int) (reservation, error) {
	if f.bytes > smallFetch {
		if memory, ok := f.largeFetches.tryReserve(bufferSize(f.bytes)); ok {
			return memory, nil
		}
		ctx, cancel := context.WithDeadline(f.ctx, f.started.Add(time.Duration(f.lastLargeRead.Load())+fetchPatience))
		defer cancel()
		if memory, err := f.largeFetches.reserve(ctx, bufferSize(f.bytes)); err == nil {
			return memory, nil
		}
		f.measure(min(limit, smallFetch)) // The first batch may still be large.
	}
	return f.fetchBudget(f.bytes).reserve(f.ctx, bufferSize(f.bytes))
}

func (s *Server) fetchBudget(size int) *budget {
	if size > smallFetch {
		return s.largeFetches
	}
	return s.smallFetches
}

// await measures until there are enough records, the client's time is up, or others need the request's memory.
func (f *fetch) await(req *kmsg.FetchRequest, limit int) {
	ready := func() bool {
		f.measure(limit)
		return f.urgent || f.bytes >= int(req.MinBytes)
	}
	if ready() || req.MaxWaitMillis <= 0 {
		return
	}
	f.session.watch(f.shards)
	var replaced <-chan struct{}
	if f.spread {
		replaced = f.shards.replaced
	}
	patience := maxFetchWait
	if f.spread && f.shards.hurries(f.session) {
		patience = arrivalWait
	}
	timeout := time.NewTimer(min(time.Duration(req.MaxWaitMillis)*time.Millisecond, patience))
	defer timeout.Stop()
	var contention <-chan time.Time
	if f.memory.from != nil {
		ticker := time.NewTicker(contentionInterval)
		defer ticker.Stop()
		contention = ticker.C
	}
	for done := ready(); !done; {
		select {
		case <-f.session.watchers.changed():
			done = ready()
		case <-replaced:
			f.shards = f.current.Load()
			replaced = f.shards.replaced
			f.session.watch(f.shards)
			done = ready() || f.shards.hurries(f.session)
		case <-contention:
			done = f.memory.wanted()
		case <-timeout.C:
			return
		case <-f.ctx.Done():
			return
		}
	}
}

// inTurn yields the partitions with their indexes, beginning with the one whose turn it is.
func (s *fetchSession) inTurn() iter.Seq2[int, *fetchPart] {
	return func(yield func(int, *fetchPart) bool) {
		for n := range s.parts {
			if i := (s.first + n) % len(s.parts); !yield(i, &s.parts[i]) {
				return
			}
		}
	}
}

// measure divides the limit among the partitions. The first batch is included even if it exceeds the limits, so that the
// consumer makes progress (KIP-74).
func (f *fetch) measure(limit int) {
	defer f.readers.close()
	f.moveWait = nil
	f.bytes = 0
	f.urgent = false
	var checked *fetchPart
	var denied error
	for i, p := range f.session.inTurn() {
		if !f.session.watchers.takeChange(i) && p.quiet {
			continue
		}
		if checked == nil || !checked.sameTopic(p) {
			checked = p
			denied = f.checkTopic(p)
		}
		p.extract = streamlog.Extract{}
		p.err = denied
		if p.err == nil {
			p.at, _, p.err = f.leaderFor(p.name, p.leaderEpoch)
		}
		if p.err == nil {
			p.extract, p.err = f.readers.of(p.at).Measure(p.name, p.offset, min(p.maxBytes, limit-f.bytes))
			p.err = p.at.readError(p.err)
		}
		if f.bytes == 0 && p.extract.Bytes == 0 {
			p.extract.Bytes = p.extract.NextBytes
		}
		p.quiet = p.err == nil && p.extract.Bytes == 0 && p.extract.NextBytes == 0
		f.bytes += p.extract.Bytes
		f.urgent = f.urgent || p.err != nil || p.extract.NextBytes > 0
		f.outOfRange = f.outOfRange || errors.Is(p.err, streamlog.ErrOutOfRange)
	}
}

// checkTopic returns nil if the client may consume a topic, and its id, if any, still has the name.
func (f *fetch) checkTopic(p *fetchPart) error {
	if f.session.byID && f.log != nil {
		if st, ok := f.log.Catalog().ByID[p.topicID]; !ok || st.Name != p.name.Stream {
			return kerr.UnknownTopicID
		}
	}
	return f.authorise(Consume, p.name.Stream)
}

// read reads the measured batches, and returns the partitions about which the client has something to learn.
func (f *fetch) read(into *loan) (parts []*fetchPart) {
	defer f.readers.close()
	starved := -1
	for i, p := range f.session.inTurn() {
		if p.extract.Bytes > 0 {
			into.data, p.extract, p.err = f.readers.of(p.at).Read(into.data, p.name, p.offset, p.extract.Bytes)
			p.err = p.at.readError(p.err)
		} else if p.extract.NextBytes > 0 && starved < 0 {
			starved = i
		}
		if p.err != nil && !errors.Is(p.err, streamlog.ErrOutOfRange) {
			p.extract = streamlog.Extract{Range: streamlog.Range{Start: -1, End: -1}, Stable: -1}
			if !misdirected(code(p.err)) {
				f.warn("cannot serve a fetch", "client", f.from, "err", p.err) // the response has no message
			}
		}
		status := partitionStatus{p.extract.Range, p.extract.Stable, p.err == nil}
		if p.extract.Bytes > 0 || p.err != nil || status != p.reported {
			parts = append(parts, p)
			p.reported = status
		}
	}
	// Without a session, the client rotates its partitions.
	if starved >= 0 {
		f.session.first = starved
	} else if f.urgent {
		f.session.first = (f.session.first + 1) % len(f.session.parts)
	}
	return parts
}
