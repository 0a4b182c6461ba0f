package operator

import (
	"fmt"
	"time"

	"github.com/weirflow/weir/flow"
)

// SourceConfig configures a source operator.
type SourceConfig[T any] struct {
	Source    Source[T]
	Watermark WatermarkStrategy[T]
	Bad       BadPolicy
	// Rows returns the number of rows in a record that is a batch of rows, for [BadPolicy.MaxShare]. Default: 1.
	Rows func(*T) int
	// Whole makes a bounded source read its input completely even if the job is stopped earlier. Use it when the
	// records of other sources are useless without all records of this one.
	Whole bool
}

// DeadLetter is the outlet for a source's bad records. Other operators with a dead-letter output use the same number.
const DeadLetter flow.Outlet = 1

// LateRecords is the outlet for a source's late records, if its strategy sets BySplit.
const LateRecords flow.Outlet = 2

// NewSource returns an instance of a source operator, which reads splits, generates a watermark for each, and merges
// those watermarks.
func NewSource[T any](cfg SourceConfig[T]) Operator {
	in := &sourceInput[T]{cfg: cfg}
	w := cfg.Watermark
	return &source{in: in, got: in.records(), watermarks: WatermarkStrategy[struct{}]{Generator: w.Generator, Idle: w.Idle, Timeless: w.Timeless,
		BySplit: w.BySplit, AtEnd: w.AtEnd, HoldBackfill: w.HoldBackfill, AlignGroup: w.AlignGroup, AlignDrift: w.AlignDrift},
		policy: cfg.Bad, whole: cfg.Whole, splits: map[string]*sourceSplit{}, align: flow.MaxTime}
}

// watermarkEvery is how often a busy source sends its watermark on. Between two
// records of a source that has nothing else to do it goes at once.
const watermarkEvery = 10 * time.Millisecond

type source struct {
	Base
	in         input
	got        *rows // of the last read
	watermarks WatermarkStrategy[struct{}]
	policy     BadPolicy
	bad        badOutput
	reader     untypedReader

	stopBacklog func() // nil unless the reader is a BacklogReader

	splits map[string]*sourceSplit
	last   *sourceSplit // of the last read
	cursor Cursor

	// held are splits that came after the source was stopped: none is read, and all
	// are part of the epochs that are still to come.
	held []Split
	// ended are the splits at barriers of epochs that are not committed, for a reader
	// that is told of commits.
	ended []epochSplits

	noMore, stopped    bool
	whole              bool // Stop does nothing
	inTransaction      bool // as of the last read
	requested, starved bool
	expecting          bool      // it tells first that it is active, and then asks for a split
	resumed            bool      // it tells first what its splits had reached before a restart
	watermark          flow.Time // merged, of all splits
	sent               flow.Time // the last that was given to the task
	sentAt             flow.Time // in processing time
	seen               int64     // good records
	rows               int64     // in those records
	align              flow.Time // no split may go beyond it
	reported           flow.Time
	backfilled         flow.Time // the greatest watermark of the backfill splits that have finished
	silence
	wakes
}

// sourceSplit is a split in hand, with its own event time.
type sourceSplit struct {
	id        string
	generator WatermarkGenerator
	watermark flow.Time
	heard     flow.Time // processing time of its last record; MinTime: when it is asked next
	idle      bool
	paused    bool
	bySplit   bool
	backfill  bool                          // see WatermarkStrategy.HoldBackfill
	late      []int                         // of the batch in hand
	told      func(times []flow.Time) []int // observe
}

func (s *source) Outlet(o flow.Outlet) Attacher {
	switch o {
	case 0:
		return s.in.outlet()
	case DeadLetter:
		return &s.bad.out
	case LateRecords:
		return s.in.lateOutlet()
	}
	return nil
}

func (s *source) Open(ctx *Context) error {
	s.Context = ctx
	s.watermark = flow.MinTime
	s.sent = flow.MinTime
	s.sentAt = flow.MinTime
	s.reported = flow.MinTime
	s.backfilled = flow.MinTime
	r, err := s.in.open(&ReaderContext{
		Context: ctx.Task.Context(), Job: ctx.Job, Operator: ctx.Operator, Name: ctx.Name,
		Subtask: ctx.Subtask, Parallelism: ctx.Parallelism, Log: ctx.Log, Metrics: ctx.Metrics,
		Wake: s.wakes.calls(ctx.Task.Wake), Now: ctx.Task.Now, Bad: s.refuse, BarrierPending: ctx.BarrierPending,
	})
	if err != nil {
		return external(err)
	}
	s.reader = r
	s.watchBacklog()
	return nil
}

// refuse applies the policy to a record that the reader could not read.
func (s *source) refuse(rec BadRecord) error {
	return s.bad.refuse(s.Context, s.policy, rec, s.rows+s.Metrics.Bad.Load())
}

func (s *source) Where() string {
	if s.reader == nil {
		return ""
	}
	return s.reader.Where()
}

// WhereRecord is Where for one of the records that were sent last.
func (s *source) WhereRecord(n int64) string {
	r, ok := s.reader.(PlaceReader)
	if !ok {
		return ""
	}
	i := n - 1 - (s.seen - int64(s.got.Values.Len))
	if n > s.seen || i < 0 {
		i = -1
	}
	return r.Place(int(i))
}

func (s *source) Failing() string { return s.cursor.Failing() }

func (s *source) AddSplit(sp Split) error {
	if s.stopped {
		s.held = append(s.held, sp)
		return nil
	}
	s.requested, s.starved, s.expecting, s.waits = false, false, false, false
	at := &sourceSplit{id: sp.ID, generator: s.watermarks.generator(), watermark: flow.MinTime, heard: flow.MinTime, bySplit: s.watermarks.BySplit}
	if sp.Reached != 0 && at.generator != nil {
		at.watermark = sp.Reached
		s.resumed = s.watermarks.timed()
	}
	at.told = at.observe
	s.splits[sp.ID] = at
	s.Metrics.Total.Add(sp.Size)
	if err := s.reader.Add(sp); err != nil {
		return external(fmt.Errorf("split %q: %w", sp.ID, err))
	}
	at.backfill = s.isBackfill(sp.ID)
	return nil
}

func (s *source) NoMoreSplits() error { s.noMore = true; return nil }

func (s *source) NoSplitYet() error { s.starved = len(s.splits) == 0; return nil }

// Expect makes a source without splits active again.
func (s *source) Expect() error {
	if s.starved {
		s.requested, s.starved, s.expecting = false, false, true
	}
	return nil
}

// Reached is what the source had come to before a restart.
func (s *source) Reached(t flow.Time) error {
	if s.watermarks.timed() {
		s.watermark = max(s.watermark, t)
	}
	return nil
}

func (s *source) Stop() error { s.stopped = !s.whole; return nil }

// Pull reads one batch and sends it on.
func (s *source) Pull() (Pulled, error) {
	if s.stopped {
		return Pulled{Ended: true, Watermark: flow.MaxTime}, nil
	}
	if len(s.splits) == 0 {
		if s.noMore {
			return Pulled{Ended: true, Watermark: flow.MaxTime}, nil
		}
		if s.expecting {
			s.expecting = false
			return Pulled{Status: More, Watermark: s.sent}, nil
		}
		if !s.requested {
			s.requested = true
			s.Task.RequestSplit(s.Operator)
		}
		// Once it is known that there is no split for now, this subtask does not hold
		// back the others. Before that it does: it may be about to get one whose
		// records are old.
		if s.starved {
			s.report(flow.MaxTime)
			s.watermark = max(s.watermark, s.backfilled) // The backfill is complete.
		}
		// What the last split reached is told now: it may be long until the next one.
		s.sent, s.sentAt = s.watermark, s.Task.Now()
		return Pulled{Status: WaitForWake, Watermark: s.sent, Idle: s.starved || s.watermarks.Timeless}, nil
	}
	if s.resumed {
		// Before the first record, so that what was late before a restart is late after it.
		s.resumed = false
		s.merge()
		s.sent = s.watermark
		return Pulled{Status: Status{InTransaction: s.inTransaction}, Watermark: s.sent}, nil
	}
	s.resumeForBarrier()
	s.got.Truncate()
	s.got.Split = ""
	s.got.Done = false
	s.got.Bytes = 0
	s.got.Progress = 0
	st, err := s.in.read(s.BatchSize)
	if err != nil {
		return Pulled{}, external(err)
	}
	s.inTransaction = st.InTransaction
	n := s.got.Values.Len
	if n > 0 || s.got.Done {
		if err := s.deliver(); err != nil {
			return Pulled{}, err
		}
	} else {
		s.askGenerators()
	}
	if s.bad.pending() {
		if err := s.bad.flush(); err != nil {
			return Pulled{}, err
		}
	}
	p := s.pulled(st, n > 0)
	s.expectWake(st, &p, n > 0)
	return p, nil
}

// deliver stamps the records, moves the split's watermark, and sends them.
func (s *source) deliver() error {
	sp := s.last
	if sp == nil || sp.id != s.got.Split {
		if sp = s.splits[s.got.Split]; sp == nil {
			return fmt.Errorf("source %q: its reader returned records of split %q, which is not assigned to it", s.Name, s.got.Split)
		}
		s.last = sp
	}
	n := s.got.Values.Len
	if t, h := len(s.got.Times), len(s.got.Hashes); t != 0 && t != n || h != 0 && h != n {
		return fmt.Errorf("source %q: its reader returned %d records of split %q with %d times and %d hashes; there must be one for each record, or none",
			s.Name, n, s.got.Split, t, h)
	}
	s.Metrics.Bytes.Add(s.got.Bytes)
	s.Metrics.Done.Add(s.got.Progress)
	s.Metrics.RecordsIn.Add(int64(n))
	s.seen += int64(n)
	s.rows += s.in.rows()
	if n > 0 {
		if err := s.in.send(&s.cursor, sp.told); err != nil {
			return err
		}
		if len(sp.late) > 0 {
			s.Metrics.Late.Add(int64(len(sp.late)))
		}
	}
	if sp.generator != nil {
		sp.watermark = max(sp.watermark, sp.generator.Watermark())
	}
	if s.got.Done {
		delete(s.splits, sp.id)
		s.Metrics.SlowestSplit.CompareAndSwap(&sp.id, nil)
		s.last = nil
		s.Task.FinishedSplit(s.Operator, sp.id)
		// What it reached stays true of the source until another split says more.
		if sp.backfill {
			s.backfilled = max(s.backfilled, sp.watermark)
		} else if s.watermarks.timed() && s.silent() {
			s.watermark = max(s.watermark, sp.watermark)
		}
	}
	return nil
}

// silent reports whether no split holds event time back: there is none, or all are idle.
func (s *source) silent() bool {
	for _, sp := range s.splits {
		if !sp.idle {
			return false
		}
	}
	return true
}

// observe is told of the times of records, and returns which of them are late for good.
func (sp *sourceSplit) observe(times []flow.Time) []int {
	sp.heard = flow.MinTime
	sp.idle = false
	sp.late = sp.late[:0]
	switch {
	case sp.generator == nil || len(times) == 0:
	case sp.bySplit:
		for i, t := range times {
			if t <= sp.watermark && t != flow.MinTime {
				sp.late = append(sp.late, i)
				continue
			}
			// One by one: what is late must not depend on how records come together in batches.
			sp.generator.Observe(times[i : i+1])
			sp.watermark = max(sp.watermark, sp.generator.Watermark())
		}
	default:
		sp.generator.Observe(times)
	}
	return sp.late
}

// askGenerators moves the splits' watermarks though there is no record: those of
// generators that go by something else.
func (s *source) askGenerators() {
	if !s.watermarks.timed() {
		return
	}
	for _, sp := range s.splits {
		sp.watermark = max(sp.watermark, sp.generator.Watermark())
	}
}

// pulled merges the splits' watermarks and says when to go on.
func (s *source) pulled(st Status, worked bool) Pulled {
	p := Pulled{Status: st, Worked: worked, Watermark: s.sent}
	if len(s.splits) == 0 && s.noMore {
		p.Ended = true
		p.Watermark = flow.MaxTime
		return p
	}
	if len(s.splits) == 0 {
		p.Status = More // asks for a split
	}
	if !s.watermarks.timed() {
		p.Idle = s.watermarks.Timeless
		return p
	}
	now := s.Task.Now()
	due := p.Wait || now >= s.sentAt.Add(watermarkEvery)
	s.noticeEmpty(now, worked, p.Wait)
	if due {
		s.allIdle = s.idle(now, &p)
	}
	p.Idle = s.allIdle && !worked
	s.merge()
	if p.Wait {
		s.releaseBackfill()
	}
	if due {
		s.sent, s.sentAt = s.watermark, now
		p.Watermark = s.sent
		s.publishSplits()
	}
	s.holdBack(p.Idle)
	return p
}

// merge takes the least watermark of the splits that are not idle, or the greatest where all
// are, as flow.Frontier does.
func (s *source) merge() {
	least := flow.MaxTime
	greatest := flow.MinTime
	any := false
	for _, sp := range s.splits {
		greatest = max(greatest, sp.splitWatermark())
		if !sp.idle {
			least = min(least, sp.splitWatermark())
			any = true
		}
	}
	if !any {
		least = greatest
	}
	s.watermark = max(s.watermark, least)
}

// Align pauses the splits that are too far ahead of the group.
func (s *source) Align(group string, t flow.Time) error {
	w := &s.watermarks
	if w.AlignGroup == "" || w.AlignGroup != group || t == flow.MinTime {
		return nil
	}
	s.align = t.Add(w.AlignDrift)
	s.waits = false
	for _, sp := range s.splits {
		if paused := sp.splitWatermark() > s.align && !s.barrierWaits(); paused != sp.paused {
			// it is silent from when it goes on
			sp.paused = paused
			sp.heard = flow.MinTime
			s.reader.Pause(sp.id, paused)
		}
	}
	return nil
}

// barrierWaits reports whether a barrier is waiting for the end of the current transaction.
func (s *source) barrierWaits() bool {
	return s.inTransaction && s.BarrierPending()
}

// resumeForBarrier resumes the paused splits while a barrier waits for the end of a transaction. The sources that they
// wait for may be blocked by that barrier's alignment.
func (s *source) resumeForBarrier() {
	if !s.barrierWaits() {
		return
	}
	for _, sp := range s.splits {
		if sp.paused {
			sp.paused = false
			sp.heard = flow.MinTime
			s.reader.Pause(sp.id, false)
		}
	}
}

// holdBack pauses a split that ran beyond the limit, and reports how far the
// source has come.
func (s *source) holdBack(idle bool) {
	if s.watermarks.AlignGroup == "" {
		return
	}
	for _, sp := range s.splits {
		if sp.splitWatermark() > s.align && !sp.paused && !s.barrierWaits() {
			sp.paused = true
			s.reader.Pause(sp.id, true)
		}
	}
	at := s.sent // as seldom as the watermark
	if idle {
		at = flow.MaxTime
	}
	s.report(at)
}

// report tells the alignment group how far the source has come: MaxTime while it
// has nothing to read, since the others would else wait for it for ever.
func (s *source) report(at flow.Time) {
	if group := s.watermarks.AlignGroup; group != "" && at != s.reported {
		s.reported = at
		s.Task.ReportWatermark(s.Operator, group, at)
	}
}

func (s *source) Close() error {
	if s.reader == nil {
		return nil
	}
	if s.stopBacklog != nil {
		s.stopBacklog()
	}
	return external(s.reader.Close())
}

// external marks an error of the outside: it may go away by itself.
func external(err error) error {
	if err == nil {
		return nil
	}
	return asDomain(err, flow.DomainExternal, true)
}
