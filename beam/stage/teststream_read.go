package stage

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// eventSource supplies the events of a TestStream.
type eventSource interface {
	// next returns the next event. ok is false if it is not available yet, and over is true if there are no more.
	next() (e testEvent, over, ok bool, err error)
	close()
}

// listedEvents supplies the events that are embedded in the pipeline.
type listedEvents struct{ left []testEvent }

func (l *listedEvents) next() (e testEvent, over, ok bool, _ error) {
	if len(l.left) == 0 {
		return e, true, true, nil
	}
	e = l.left[0]
	l.left = l.left[1:]
	return e, false, true, nil
}

func (*listedEvents) close() {}

// testReader plays the events. After the last one it advances all outputs to the final watermark, and then releases the
// clock, so that remaining processing-time timers can fire.
type testReader struct {
	eventSource
	now func() flow.Time
	has bool
	// played counts the events played, including the final watermark. The first skip events were played before a
	// restore, and are replayed only to recover the watermarks and the clock.
	played, skip int
	// started is the clock's initial time, or 0 before the first read.
	started, clock coder.Millis
	marks          []flow.Time // by output
	initialised    bool        // the clock has been frozen, and the initial watermarks sent
	ended          bool        // the last event was played
	released       bool        // the clock has been released
}

// maxClock is the latest time of the clock. It leaves headroom, so that delays can still be added to it.
const maxClock = coder.MaxMillis / 2

func (r *testReader) Add(s operator.Split) error {
	if s.ID != testSplit {
		return fmt.Errorf("stage: a test stream has no split %q", s.ID)
	}
	r.has = true
	for i := range r.marks {
		r.marks[i] = flow.MinTime
	}
	if len(s.Data) == 0 {
		return nil
	}
	begun, n := binary.Varint(s.Data)
	skip, m := binary.Uvarint(s.Data[max(n, 0):])
	if n <= 0 || m <= 0 || n+m != len(s.Data) || skip > math.MaxInt32 {
		return fmt.Errorf("stage: %x is not a position in a test stream", s.Data)
	}
	r.started = coder.Millis(begun)
	r.clock = coder.Millis(begun)
	r.skip = int(skip)
	return nil
}

// step consumes the next event, if it is available.
func (r *testReader) step() (records []testRecord, ok bool, err error) {
	e, over, ok, err := r.next()
	if err != nil || !ok {
		return nil, false, err
	}
	r.played++
	if over {
		r.ended = true
		return r.watermarks(flow.MaxTime), true, nil
	}
	r.clock = min(r.clock.Plus(e.advance), maxClock)
	for _, p := range e.records {
		if p.Count == 0 {
			r.marks[p.Output] = max(r.marks[p.Output], p.Watermark)
		}
	}
	return e.records, true, nil
}

// watermarks returns a watermark record for each output, raised to at least least.
func (r *testReader) watermarks(least flow.Time) (all []testRecord) {
	for i := range r.marks {
		r.marks[i] = max(r.marks[i], least)
		all = append(all, testRecord{Output: int32(i), Watermark: r.marks[i]})
	}
	return all
}

func (r *testReader) Read(into *operator.Records[testRecord], _ int) (operator.Status, error) {
	if !r.has {
		return operator.WaitForWake, nil
	}
	into.Split = testSplit
	for r.played < r.skip {
		if r.ended {
			return operator.Status{}, fmt.Errorf("stage: the job has played %d events of a test stream that has %d", r.skip, r.played-1)
		}
		if _, ok, err := r.step(); err != nil || !ok {
			return operator.WaitForWake, err
		}
	}
	switch {
	case !r.initialised:
		r.initialised = true
		if r.started == 0 {
			r.started = coder.MillisOf(r.now())
			r.clock = r.started
		}
		into.Values = append(into.Values, r.watermarks(flow.MinTime)...)
	case !r.ended:
		records, ok, err := r.step()
		if err != nil || !ok {
			return operator.WaitForWake, err
		}
		into.Values = append(into.Values, records...)
	case !r.released:
		r.released = true
		return operator.Settled(0), nil
	default:
		r.has, into.Done = false, true
		return operator.More, nil
	}
	return operator.Settled(r.clock.Time()), nil
}

func (r *testReader) Where() string { return fmt.Sprintf("event %d", r.played) }

func (r *testReader) Snapshot() ([]operator.Split, error) {
	if !r.has {
		return nil, nil
	}
	s := operator.Split{ID: testSplit}
	if r.started != 0 {
		s.Data = binary.AppendUvarint(binary.AppendVarint(nil, int64(r.started)), uint64(max(r.played, r.skip)))
	}
	return []operator.Split{s}, nil
}

func (*testReader) Pause(string, bool) {}

func (r *testReader) Close() error {
	r.close()
	return nil
}
