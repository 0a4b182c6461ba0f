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

// What people are shown of records.
const (
	// longestRecord is the JSON of a record that is shown as a whole, in bytes; of longer ones it is startOfRecord.
	longestRecord = 4 << 10
	startOfRecord = 512
	// largestRecord is what a record may take in memory to be encoded at all.
	largestRecord = 256 << 10
)

// sample looks at what an operator sends. For as long as that takes, the task has a sampler among the receivers of the
// operator's output; before and after there is nothing that a batch would have to pass.
func (t *Task) sample(ctx context.Context, q obs.Sampling) (obs.Sampled, error) {
	s := &sampler{most: q, full: make(chan struct{})}
	t.command(func() error {
		if err := s.attach(t.outlet(q)); err != nil {
			s.end(err)
		}
		return nil // whatever comes of it: the task goes on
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
	return s.seen()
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
	s.mu.lastBatch = len(s.mu.kept) == 0
	return s.mu.lastBatch
}

// outlet is nil where the task has no such operator or output.
func (t *Task) outlet(q obs.Sampling) operator.Attacher {
	i := slices.IndexFunc(t.nodes, func(n *node) bool { return string(n.spec.ID) == q.Operator })
	if i < 0 {
		return nil
	}
	return t.nodes[i].op.Outlet(flow.Outlet(q.Output))
}

// sampler keeps some of the records of the batches that it is lent. The task's goroutine encodes them, since they may be
// changed or gone afterwards; who has asked turns that into JSON.
type sampler struct {
	most obs.Sampling
	full chan struct{} // closed when it takes no more

	mu struct {
		sync.Mutex
		ended     bool
		lastBatch bool
		err       error
		of        *codec.Type
		passed    int64
		data      []byte
		kept      []keptRecord
	}
}

// keptRecord is a record in the sampler's data up to end; one that was too large is not there.
type keptRecord struct {
	time flow.Time
	end  int
	size int // in memory, where it is too large
}

func (s *sampler) attach(out operator.Attacher) error {
	tap, ok := out.(tappable)
	if !ok {
		return fmt.Errorf("output %d of operator %s cannot be sampled", s.most.Output, s.most.Operator)
	}
	if err := tap.Tap(s); err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.mu.err != nil {
			return s.mu.err // which says why
		}
		return err
	}
	return nil
}

// end has the sampler take no more.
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

// Takes reports whether records of the type can be shown.
func (s *sampler) Takes(t reflect.Type) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.of, s.mu.err = codec.Of(t)
	return s.mu.err == nil
}

// Take keeps a few records of a batch, so that those of a busy edge are not all of one moment. A sampler is no reason for
// a task to fail: not even with a type of a user's whose encoding panics.
func (s *sampler) Take(b *flow.Rows) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.ended {
		return nil
	}
	defer func() {
		if r := recover(); r != nil {
			s.endLocked(fmt.Errorf("a record of type %s cannot be encoded: %v", s.mu.of.Go(), r))
		}
	}()
	n := b.Values.Len
	s.mu.passed += int64(n)
	few := min(n, (s.most.Records+3)/4, s.most.Records-len(s.mu.kept))
	if s.mu.lastBatch {
		few = min(n, s.most.Records)
	}
	for k := range few {
		i := k * n / few
		v := s.mu.of.Layout().At(b.Values.Data, i)
		one := keptRecord{time: b.Time(i)}
		if size := s.mu.of.MemSize(v, 1); size > largestRecord {
			one.size = size
		} else {
			s.mu.data = s.mu.of.Append(s.mu.data, v)
		}
		one.end = len(s.mu.data)
		s.mu.kept = append(s.mu.kept, one)
		if len(s.mu.data) >= s.most.Bytes {
			break
		}
	}
	if s.mu.lastBatch && n > 0 || len(s.mu.kept) == s.most.Records || len(s.mu.data) >= s.most.Bytes {
		s.endLocked(nil)
	}
	return nil
}

// seen is what it has kept. The sampler has ended.
func (s *sampler) seen() (all obs.Sampled, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.err != nil || s.mu.of == nil {
		return all, s.mu.err
	}
	all.Type = s.mu.of.Go().String()
	all.Passed = s.mu.passed
	form, err := codec.NewJSON(s.mu.of.Schema(), codec.JSONPlain)
	if err != nil {
		return all, fmt.Errorf("records of type %s: %w", all.Type, err)
	}
	from, left := 0, s.most.Bytes
	for _, k := range s.mu.kept {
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

// startOf is the start of a long text, without a part of a letter.
func startOf(text []byte) string {
	end := startOfRecord
	for end > 0 && !utf8.RuneStart(text[end]) {
		end--
	}
	return strings.ToValidUTF8(string(text[:end]), "\uFFFD")
}
