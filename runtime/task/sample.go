package task

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/shuffle"
)

// Size limits of sampled records, in bytes.
const (
	// A record whose JSON exceeds longestRecord is truncated to startOfRecord.
	longestRecord = 4 << 10
	startOfRecord = 512
	// A record that exceeds largestRecord in memory is not encoded at all.
	largestRecord = 256 << 10
)

// sample samples an operator's output. It attaches a sampler to the output only for the duration of the call, so
// sampling costs nothing at other times.
func (t *Task) sample(ctx context.Context, q obs.Sampling) (obs.Sampled, error) {
	s := &sampler{request: q, full: make(chan struct{})}
	t.command(func() error {
		if err := s.attach(t.outlet(q)); err != nil {
			s.end(err)
		}
		return nil // a sampling error must not fail the task
	})
	var period <-chan time.Time
	if q.Over > 0 {
		timer := time.NewTimer(q.Over)
		defer timer.Stop()
		period = timer.C
	}
	before := t.times.Times(time.Now())
	steps := t.times.Steps()
	for waiting := true; waiting; {
		waiting = false
		select {
		case <-s.full:
		case <-ctx.Done():
		case <-t.ctx.Done():
		case <-period:
			idle := t.times.Times(time.Now()).Sub(before).Idle
			waiting = idle < q.Over/10 && t.times.Steps()-steps < fewSteps && s.awaitBatch()
		}
	}
	s.end(nil)
	t.command(func() error {
		if out, ok := t.outlet(q).(tappable); ok {
			out.Detach(s)
		}
		return nil
	})
	return s.result()
}

// fewSteps is the number of batches in a sampling period below which a task that was never idle counts as held up. A
// task that processes more and sends nothing, such as a selective filter, really has no output.
const fewSteps = 8

// tappable is an output whose records can be sampled.
type tappable interface {
	Tap(shuffle.Taker) error
	Detach(shuffle.Taker)
}

// awaitBatch reports whether the sampler is still empty, and if so makes it end after the next batch.
func (s *sampler) awaitBatch() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.lastBatch = len(s.mu.records) == 0
	return s.mu.lastBatch
}

// outlet returns the output to sample, or nil if the task has no such operator or output.
func (t *Task) outlet(q obs.Sampling) operator.Attacher {
	i := slices.IndexFunc(t.nodes, func(n *node) bool { return string(n.spec.ID) == q.Operator })
	if i < 0 {
		return nil
	}
	return t.nodes[i].op.Outlet(flow.Outlet(q.Output))
}

// sampler copies some records of each batch. The task's goroutine encodes them, because the batch is reused afterwards;
// the requesting goroutine converts them to JSON.
type sampler struct {
	request obs.Sampling
	full    chan struct{} // closed when sampling has ended

	mu struct {
		sync.Mutex
		ended      bool
		lastBatch  bool
		err        error
		recordType *codec.Type
		passed     int64
		data       []byte
		records    []sampledRecord
	}
}

// sampledRecord locates a record in the sampler's data by its end offset. An oversized record has no data.
type sampledRecord struct {
	time flow.Time
	end  int
	size int // the size in memory, if the record is oversized
}

func (s *sampler) attach(out operator.Attacher) error {
	tap, ok := out.(tappable)
	if !ok {
		return fmt.Errorf("output %d of operator %s cannot be sampled", s.request.Output, s.request.Operator)
	}
	if err := tap.Tap(s); err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.mu.err != nil {
			return s.mu.err // more specific than err
		}
		return err
	}
	return nil
}

// end stops the sampling.
func (s *sampler) end(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endLocked(err)
}

func (s *sampler) endLocked(err error) {
	if !s.mu.ended {
		s.mu.ended = true
		s.mu.err = err
		close(s.full)
	}
}

// Takes reports whether records of the type can be sampled.
func (s *sampler) Takes(t reflect.Type) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.recordType, s.mu.err = codec.Of(t)
	return s.mu.err == nil
}

// Take copies only a few records of a batch, so that the sample of a busy edge spans several batches. Sampling must
// never fail the task, even if the encoding of a user's type panics.
func (s *sampler) Take(b *flow.Rows) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.ended {
		return nil
	}
	defer func() {
		if r := recover(); r != nil {
			s.endLocked(fmt.Errorf("a record of type %s cannot be encoded: %v", s.mu.recordType.Go(), r))
		}
	}()
	n := b.Values.Len
	s.mu.passed += int64(n)
	few := min(n, (s.request.Records+3)/4, s.request.Records-len(s.mu.records))
	if s.mu.lastBatch {
		few = min(n, s.request.Records)
	}
	for k := range few {
		i := k * n / few
		v := s.mu.recordType.Layout().At(b.Values.Data, i)
		one := sampledRecord{time: b.Time(i)}
		if size := s.mu.recordType.MemSize(v, 1); size > largestRecord {
			one.size = size
		} else {
			s.mu.data = s.mu.recordType.Append(s.mu.data, v)
		}
		one.end = len(s.mu.data)
		s.mu.records = append(s.mu.records, one)
		if len(s.mu.data) >= s.request.Bytes {
			break
		}
	}
	if s.mu.lastBatch && n > 0 || len(s.mu.records) == s.request.Records || len(s.mu.data) >= s.request.Bytes {
		s.endLocked(nil)
	}
	return nil
}

// result returns the sampled records. The sampler must have ended.
func (s *sampler) result() (all obs.Sampled, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.err != nil || s.mu.recordType == nil {
		return all, s.mu.err
	}
	all.Type = s.mu.recordType.Go().String()
	all.Passed = s.mu.passed
	form, err := codec.NewJSON(s.mu.recordType.Schema(), codec.JSONPlain)
	if err != nil {
		return all, fmt.Errorf("records of type %s: %w", all.Type, err)
	}
	from, left := 0, s.request.Bytes
	for _, k := range s.mu.records {
		r := obs.Record{Time: int64(k.time), Bytes: k.size}
		if k.size == 0 {
			text, _, err := form.Append(nil, s.mu.data[from:k.end])
			if err != nil {
				return all, fmt.Errorf("a record of type %s: %w", all.Type, err)
			}
			if r.Bytes = len(text); r.Bytes <= longestRecord {
				r.JSON = text
			} else {
				r.Start = startOf(text)
			}
		}
		left -= len(r.JSON) + len(r.Start)
		if left < 0 && len(all.Records) > 0 {
			break
		}
		from = k.end
		all.Records = append(all.Records, r)
	}
	return all, nil
}

// startOf truncates a long string at a rune boundary.
func startOf(text []byte) string {
	end := startOfRecord
	for end > 0 && !utf8.RuneStart(text[end]) {
		end--
	}
	return strings.ToValidUTF8(string(text[:end]), "\uFFFD")
}
