package stream

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/streamlog/batch"
)

// reader is the part of a source's reader that does not depend on the type of the records.
type reader struct {
	fetcher
	stream   string
	stop     context.CancelFunc
	fetching sync.WaitGroup

	splits []*split
	byID   map[string]*split
	turn   int
	// first is the offset at which the latest Read began.
	first int64
	// records are those of the first batch of the split current, from its position on. decoded is their memory.
	current          *split
	records, decoded []batch.Record
	decoder          batch.Decoder
}

func newReader(config *sourceConfig, task *operator.ReaderContext) (_ *reader, err error) {
	r := &reader{stream: config.name, byID: map[string]*split{}}
	if r.session, err = config.open(); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(task.Context)
	r.task = task
	r.wake = make(chan struct{}, 1)
	r.stop = stop
	r.router = r.routerOf(config.name, task.Log)
	r.router.refreshed = r.signal // A long poll may be waiting at a former leader, or at a server.
	r.mu.polls = map[streams.Shard]*poll{}
	r.reached.Store(true) // the enumerator has reached the cluster before
	r.fetching.Go(func() { r.run(ctx) })
	return r, nil
}

func (r *reader) Close() error {
	r.stop()
	r.fetching.Wait()
	return r.session.Close()
}

func (r *reader) Add(assigned operator.Split) error {
	s := &split{id: assigned.ID}
	if err := json.Unmarshal(assigned.Data, &s.position); err != nil {
		return fmt.Errorf("stream: decoding split %q: %w", assigned.ID, err)
	}
	s.fetched = s.Start
	if s.Stream != r.stream { // see enumerator.Restore
		s.End = s.Start
	}
	r.splits = append(r.splits, s)
	r.byID[s.id] = s
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.order = append(r.mu.order, s)
	r.signal()
	return nil
}

func (r *reader) Snapshot() (all []operator.Split, _ error) {
	for _, s := range r.splits {
		all = append(all, s.encode(s.id))
	}
	return all, nil
}

func (r *reader) Pause(id string, paused bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.byID[id]; s != nil {
		s.paused = paused
		if paused {
			r.shelveLocked(s)
		}
		if s == r.current {
			r.records = nil
		}
		r.signal()
	}
}

// Empty implements [operator.FetchReader].
func (r *reader) Empty(id string) (unseen time.Duration, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.byID[id]
	if s == nil || len(s.batches) > 0 || s.checked.IsZero() {
		return 0, false
	}
	if s.polled {
		return 0, true
	}
	return time.Since(s.checked), true
}

// Backlog implements [operator.BacklogReader]. As for Kafka, it ends at the last stable offsets.
func (r *reader) Backlog(ctx context.Context) (operator.Backlog, error) {
	var records int64
	err := r.try(ctx, requestTimeout, func(ctx context.Context, c *client.Client) error {
		info, err := c.Stream(ctx, r.stream)
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, s := range r.mu.order {
			end := s.End
			if end < 0 && int(s.Partition) < len(info.Ranges) {
				end = info.Ranges[s.Partition].End - info.Ranges[s.Partition].Unstable
			}
			records += max(end-s.Start, 0)
		}
		return err
	})
	return operator.BacklogRecords(records), err
}

func (r *reader) where(offset int64) string {
	return fmt.Sprintf("stream %q, partition %d, offset %d", r.stream, r.current.Partition, offset)
}

func (r *reader) Where() string {
	if r.current == nil {
		return fmt.Sprintf("stream %q", r.stream)
	}
	if last := r.current.Start - 1; last > r.first {
		return fmt.Sprintf("%s to %d", r.where(r.first), last)
	}
	return r.where(r.first)
}

// chooseSplit sets current to the next split that has records or has ended, and reports whether there is one.
func (r *reader) chooseSplit() (bool, error) {
	if len(r.records) > 0 {
		return true, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for range r.splits {
		r.turn = (r.turn + 1) % len(r.splits)
		if s := r.splits[r.turn]; !s.paused && (len(s.batches) > 0 || s.reaches(s.Start)) {
			r.current = s
			return true, nil
		}
	}
	return false, r.mu.err
}

// take returns up to limit records of the current split, and advances its position. It returns no records and no size
// if it must wait.
func (r *reader) take(limit int) (records []batch.Record, size int, err error) {
	s := r.current
	if len(r.records) == 0 {
		var b batch.Batch
		r.mu.Lock()
		if len(s.batches) > 0 {
			b = s.batches[0]
		}
		r.mu.Unlock()
		if b == nil {
			return nil, 0, nil
		}
		if err := r.decode(b); err != nil {
			return nil, 0, permanent("%s: %w", r.where(s.Start), err)
		}
	}
	n := min(limit, len(r.records))
	records, r.records = r.records[:n], r.records[n:]
	r.mu.Lock()
	defer r.mu.Unlock()
	s.Previous = checksumOf(s.batches[0])
	if len(r.records) > 0 {
		s.Start = r.records[0].Offset
	} else {
		if s.Start = s.batches[0].End(); s.reaches(s.Start) {
			s.Start = s.End
		}
		size = len(s.batches[0])
		s.batches[0] = nil
		s.batches = s.batches[1:]
		s.bytes -= size
	}
	return records, size, nil
}

func (r *reader) decode(b batch.Batch) error {
	clear(r.decoded)
	s, kept := r.current, r.decoded[:0]
	err := r.decoder.Records(b, func(record batch.Record) {
		if record.Offset >= s.Start && !s.reaches(record.Offset) {
			kept = append(kept, record)
		}
	})
	r.decoder.Detach()
	r.decoded, r.records = kept, kept
	return err
}

// finish reports whether the current split has ended, and then forgets it.
func (r *reader) finish() bool {
	if r.full.Load() {
		r.signal()
	}
	s := r.current
	if !s.reaches(s.Start) {
		return false
	}
	delete(r.byID, s.id)
	r.splits = slices.DeleteFunc(r.splits, func(other *split) bool { return other == s })
	return true
}

type decodingReader[T any] struct {
	*reader
	decodeValue Decoder[T]
}

func (r *decodingReader[T]) Read(into *operator.Records[T], limit int) (operator.Status, error) {
	if ok, err := r.chooseSplit(); !ok {
		return operator.WaitForWake, err
	}
	for into.Split, r.first = r.current.id, r.current.Start; limit > 0; {
		records, size, err := r.take(limit)
		if err == nil {
			err = r.emit(into, records)
		}
		if err != nil {
			return operator.More, err
		}
		if len(records) == 0 && size == 0 {
			break
		}
		into.Bytes += int64(size)
		limit -= len(records)
	}
	if r.current.End >= 0 {
		into.Progress += r.current.Start - r.first
	}
	into.Done = r.finish()
	return operator.More, nil
}

func (r *decodingReader[T]) emit(into *operator.Records[T], records []batch.Record) error {
	for i := range records {
		from := recordOf(r.current.Partition, &records[i])
		t := from.Time
		v, err := r.decodeValue(from)
		if err == nil {
			into.Values, into.Times = append(into.Values, v), append(into.Times, t)
			continue
		}
		raw := bytes.Clone(from.Value[:min(len(from.Value), operator.MaxBadRaw)])
		if err := r.task.Bad(operator.BadRecord{Operator: r.task.Name, Where: r.where(from.Offset), Raw: raw, Reason: err.Error(), Time: t}); err != nil {
			return err
		}
	}
	return nil
}

func recordOf(partition int32, from *batch.Record) Record {
	t := flow.MinTime
	if from.Timestamp >= 0 && from.Timestamp < math.MaxInt64/1000 {
		t = flow.Time(from.Timestamp * 1000)
	}
	return Record{partition, from.Offset, from.Key, from.Value, Headers{from.Headers}, t}
}
