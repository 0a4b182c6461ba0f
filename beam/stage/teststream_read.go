package stage

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// script is where a reader gets the events from.
type script interface {
	// next is the next event: not ok while it is not there, over when there is none.
	next() (e testEvent, over, ok bool, err error)
	close()
}

// listedEvents are events that are in the pipeline.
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

// testReader plays the events. Behind the last of them it ends all outputs, and then lets the
// clock go: timers that are still set have their time.
type testReader struct {
	script
	now func() flow.Time
	has bool
	// played is how many events were, the end of all outputs included. The first skip of them
	// were played before: they only say where outputs and the clock are.
	played, skip int
	// started is where the clock has stood at first, 0 before.
	started, clock coder.Millis
	marks          []flow.Time // of the outputs
	told           bool        // the clock stands, and outputs know their watermarks
	ended          bool        // the last event was played
	freed          bool        // time passes again
}

// farthest is the end of time for the clock. There are times behind it, so that what counts
// from there can go on.
const farthest = coder.MaxMillis / 2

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

// step takes the next event, if it is there.
func (r *testReader) step() (plays []testRecord, ok bool, err error) {
	e, over, ok, err := r.next()
	if err != nil || !ok {
		return nil, false, err
	}
	r.played++
	if over {
		r.ended = true
		return r.watermarks(flow.MaxTime), true, nil
	}
	r.clock = min(r.clock.Plus(e.advance), farthest)
	for _, p := range e.plays {
		if p.Count == 0 {
			r.marks[p.Output] = max(r.marks[p.Output], p.Watermark)
		}
	}
	return e.plays, true, nil
}

// watermarks tells the outputs theirs, which are least at least.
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
	case !r.told:
		r.told = true
		if r.started == 0 {
			r.started = coder.MillisOf(r.now())
			r.clock = r.started
		}
		into.Values = append(into.Values, r.watermarks(flow.MinTime)...)
	case !r.ended:
		plays, ok, err := r.step()
		if err != nil || !ok {
			return operator.WaitForWake, err
		}
		into.Values = append(into.Values, plays...)
	case !r.freed:
		r.freed = true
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
