package stream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/streamlog/batch"
)

const (
	// prefetchBytes is the size of the unread batches at which fetching pauses.
	prefetchBytes = 4 << 20
	// The requests to several leaders share responseBytes, of which each split is offered at least minSplitBytes.
	responseBytes = 8 << 20
	minSplitBytes = 16 << 10
	// pausedBytes is the size of the batches that paused splits may keep. Any more are fetched again later.
	pausedBytes = 32 << 20
	// A request waits for records for longPoll or, while a split may be resumed at any moment, for shortPoll.
	longPoll  = 10 * time.Second
	shortPoll = 20 * time.Millisecond
)

// split is a split that a reader holds. The fetcher's lock guards its fields.
type split struct {
	id string
	position
	// batches have been fetched, and not yet read completely. fetched is the offset after them.
	batches []batch.Batch
	bytes   int
	fetched int64
	paused  bool
	// checked is when the server last had no more records, or zero if it may have some. polled means that a request
	// would return as soon as it has one.
	checked time.Time
	polled  bool
	// poll is the request that has the split, including its retries, or nil.
	poll *poll
}

func (s *split) reaches(offset int64) bool { return s.End >= 0 && offset >= s.End }

func (s *split) unfetched() streams.Split {
	rest := s.Split
	if n := len(s.batches); n > 0 {
		rest.Start, rest.Previous = s.fetched, checksumOf(s.batches[n-1])
	}
	return rest
}

// fetcher prefetches batches for all splits of a reader, with one request at a time to each leader.
type fetcher struct {
	*session
	router *router
	task   *operator.ReaderContext
	// wake tells the goroutine that it may have work.
	wake chan struct{}
	// full is set, under the lock, while fetching waits for the reader to take batches.
	full atomic.Bool
	mu   struct {
		sync.Mutex
		// order has the splits that have waited longest first.
		order []*split
		polls map[streams.Shard]*poll
		err   error
	}
}

// poll is a request for splits that had the same leader when it was planned.
type poll struct {
	leader    streams.Shard
	request   streams.Read
	splits    []*split
	interrupt context.CancelFunc
}

func (f *fetcher) signal() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

func (f *fetcher) run(ctx context.Context) {
	var polling sync.WaitGroup
	defer polling.Wait()
	for {
		select {
		case <-f.wake:
		case <-ctx.Done():
			return
		}
		for _, p := range f.plan(f.router.current(ctx)) {
			request, interrupt := context.WithCancel(ctx)
			p.interrupt = interrupt
			polling.Go(func() {
				defer interrupt()
				err := f.fetch(request, p)
				if request.Err() != nil {
					err = nil
				}
				f.complete(p, err)
			})
		}
	}
}

// plan returns the next requests, of which there are none if the buffer is full. It interrupts the long polls that lack a split.
func (f *fetcher) plan(at *placement) map[streams.Shard]*poll {
	f.mu.Lock()
	defer f.mu.Unlock()
	var buffered, unfinished int
	var anyPaused bool
	for _, s := range f.mu.order {
		if s.paused {
			anyPaused = true
		} else {
			buffered += s.bytes
		}
	}
	f.full.Store(buffered >= prefetchBytes)
	if buffered >= prefetchBytes || f.mu.err != nil {
		return nil
	}
	var planned map[streams.Shard]*poll
	for _, s := range f.mu.order {
		if s.paused || s.reaches(s.fetched) {
			continue
		}
		unfinished++
		leader := at.leader(s.Partition)
		if running := cmp.Or(s.poll, f.mu.polls[leader]); running != nil {
			if (s.poll == nil || running.leader != leader) && running.request.WaitMillis > int(shortPoll.Milliseconds()) {
				running.interrupt()
			}
			continue
		}
		if planned == nil {
			planned = map[streams.Shard]*poll{}
		}
		if planned[leader] == nil {
			planned[leader] = &poll{leader: leader, request: streams.Read{ID: s.ID, WaitMillis: int(longPoll.Milliseconds())}}
		}
		planned[leader].addLocked(s, anyPaused)
	}
	for leader, p := range planned {
		f.mu.polls[leader] = p
		if len(p.splits) < unfinished {
			p.request.SplitBytes = max(responseBytes/unfinished, minSplitBytes)
		}
	}
	return planned
}

func (p *poll) addLocked(s *split, anyPaused bool) {
	if s.End >= 0 {
		p.request.WaitMillis = 0
	} else if anyPaused || s.checked.IsZero() { // the source must learn soon that a split is idle
		p.request.WaitMillis = min(p.request.WaitMillis, int(shortPoll.Milliseconds()))
	}
	p.request.Pin = s.Pin
	p.request.Splits = append(p.request.Splits, s.unfetched())
	p.splits = append(p.splits, s)
	s.poll = p
	s.polled = true
}

// complete makes the splits of a request available for the next.
func (f *fetcher) complete(p *poll, err error) {
	f.mu.Lock()
	delete(f.mu.polls, p.leader)
	for _, s := range p.splits {
		s.poll = nil
	}
	f.mu.err = cmp.Or(f.mu.err, err)
	f.mu.Unlock()
	f.signal()
	if err != nil {
		f.task.Wake()
	}
}

func (f *fetcher) fetch(ctx context.Context, p *poll) error {
	request := p.request
	splits := p.splits
	return f.retry(ctx, f.task.Log, requestTimeout, func(ctx context.Context, c *client.Client) error {
		frames, err := f.router.read(ctx, c, request)
		if errors.Is(err, errMoved) {
			f.store(splits, request, nil)
			return nil
		}
		if hasCode(err, api.CodeConflict, api.CodeNotFound) {
			return flow.CodePositionLost.Wrap(permanent("cannot continue reading: %s", withoutHint(err)), freshRemedy)
		}
		var batches map[int][]batch.Batch
		if err == nil {
			batches, err = parseFrames(frames, request.Splits)
		}
		f.store(splits, request, batches)
		if len(batches) > 0 {
			f.task.Wake()
		}
		if err != nil && !errors.Is(err, context.Canceled) {
			f.task.Metrics.Retries.Add(1)
		}
		return err
	})
}

// checksumOf returns the value for [streams.Split.Previous]. An empty batch may stand for one that the server has left out.
func checksumOf(b batch.Batch) uint32 {
	if b.Count() == 0 {
		return 0
	}
	return b.PrefixChecksum()
}

// parseFrames verifies a response, and returns its batches by the index of their split.
func parseFrames(frames []byte, splits []streams.Split) (map[int][]batch.Batch, error) {
	all := map[int][]batch.Batch{}
	for len(frames) >= streams.FrameHeaderSize {
		index, size := streams.ParseFrameHeader(frames)
		if index >= int64(len(splits)) || size > int64(len(frames)-streams.FrameHeaderSize) {
			break
		}
		var batches []batch.Batch
		for data, next := frames[streams.FrameHeaderSize:][:size], splits[index].Start; len(data) > 0; {
			b, rest, err := batch.Cut(data)
			if err != nil || b.Offset() > next || b.End() <= next {
				return nil, errors.Join(fmt.Errorf("the response lacks offset %d of partition %d", next, splits[index].Partition), err)
			}
			batches = append(batches, b)
			data = rest
			next = b.End()
		}
		all[int(index)] = batches
		frames = frames[streams.FrameHeaderSize+size:]
	}
	if len(frames) > 0 {
		return nil, errors.New("the response has an invalid frame")
	}
	return all, nil
}

// store records the outcome of a request. batches is nil if the request has failed.
func (f *fetcher) store(splits []*split, request streams.Read, batches map[int][]batch.Batch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now, served := time.Now(), map[*split]bool{}
	for i, s := range splits {
		received, hasRecords := batches[i]
		s.polled = false
		s.checked = (time.Time{})
		if batches == nil || s.fetched != request.Splits[i].Start {
			continue
		}
		if !hasRecords {
			s.checked = now
		}
		for _, b := range received {
			s.batches, s.bytes, s.fetched, served[s] = append(s.batches, b), s.bytes+len(b), b.End(), true
		}
		if s.paused && served[s] {
			f.shelveLocked(s)
		}
	}
	f.mu.order = slices.DeleteFunc(f.mu.order, func(s *split) bool { return served[s] || s.reaches(s.Start) })
	for _, s := range splits {
		if served[s] {
			f.mu.order = append(f.mu.order, s)
		}
	}
}

// shelveLocked bounds the memory of a paused split. Its batches are copied, because each retains a whole response.
func (f *fetcher) shelveLocked(s *split) {
	total := 0
	for _, other := range f.mu.order {
		if other.paused {
			total += other.bytes
		}
	}
	if total > pausedBytes {
		s.batches = nil
		s.bytes = 0
		s.fetched = s.Start
		s.checked = time.Time{}
	}
	for i, b := range s.batches {
		if cap(b) > len(b) {
			s.batches[i] = slices.Clip(slices.Clone(b))
		}
	}
}
