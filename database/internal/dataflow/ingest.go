package dataflow

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/commitgroup"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

const (
	// ingestDelay is the time from a source's first change to the checkpoint that delivers it.
	ingestDelay = 20 * time.Millisecond
	// ingestBytes is how much a source reads ahead while the database commits its previous checkpoint.
	ingestBytes = 4 << 20
)

// Ingest is the sinks of a job that reads sources. The database is a transactional target of that job: it commits the changes of
// all sinks together with the number of the job's checkpoint, and ignores that number from then on.
type Ingest struct {
	Job *Job
	Dir string
	// Bounded indicates that only the job's final checkpoint is needed.
	Bounded bool
	// Interval is the least time between two checkpoints with rows, unless those fill the read-ahead.
	Interval time.Duration
	// Commit receives a delivery for each sink, in the order of their creation.
	Commit func(ctx context.Context, checkpoint uint64, all []Delivery) error
	// Marker returns the number of the last checkpoint that the database has committed.
	Marker func() uint64
	// Recovered, if set, is called before the job reads, when it will commit nothing more that an earlier run has read.
	Recovered func()
	// Parts returns the writer of an append-only sink. While it returns nil, the rows are delivered as changes.
	Parts func(*zset.Layout) PartWriter
	// Chunks is the memory for [zset.Part.Chunks].
	Chunks *ChunkBudget

	// delivered is that number as the job knows it, or 0. It belongs to the committers.
	delivered  uint64
	sinks      []*ingestSink
	committing sync.RWMutex
	requested  atomic.Bool
	forced     atomic.Bool
	// prepared is the time of the last checkpoint with rows. waiting indicates that a timer will request the next.
	prepared atomic.Pointer[time.Time]
	waiting  atomic.Bool
}

// Deliver requests a checkpoint that reaches Commit even if it has no changes. Any goroutine may call it once the job runs.
func (in *Ingest) Deliver() {
	in.forced.Store(true)
	in.requestCheckpoint()
}

// requestCheckpoint makes sure that a checkpoint follows.
func (in *Ingest) requestCheckpoint() {
	if in.Bounded || in.requested.Swap(true) {
		return
	}
	time.AfterFunc(ingestDelay, func() {
		in.requested.Store(false)
		in.Job.job.Checkpoint()
	})
}

// requestAfterInterval makes sure that a checkpoint follows once the interval has passed. Rows after a pause do not wait for it.
func (in *Ingest) requestAfterInterval() {
	var wait time.Duration
	if last := in.prepared.Load(); last != nil {
		wait = in.Interval - ingestDelay - time.Since(*last)
	}
	if wait <= 0 {
		in.requestCheckpoint()
	} else if !in.waiting.Swap(true) {
		time.AfterFunc(wait, func() {
			in.waiting.Store(false)
			in.requestCheckpoint()
		})
	}
}

// Sink adds the sink of one relation, which must have a single subtask. With timed, its watermarks are delivered too. c may be nil.
func (in *Ingest) Sink(l *zset.Layout, timed bool, c *Capture) operator.Sink[table.Chunk] {
	if c != nil {
		c.ingest = in
	}
	in.sinks = append(in.sinks, &ingestSink{ingest: in, layout: l, timed: timed, index: len(in.sinks), capture: c})
	return in.sinks[len(in.sinks)-1]
}

type ingestSink struct {
	ingest   *Ingest
	layout   *zset.Layout
	timed    bool
	index    int
	capture  *Capture
	prepared preparedChunks
}

func (*ingestSink) Info() operator.SinkInfo { return sinkInfo }

func (s *ingestSink) Writer(ctx *operator.WriterContext) (operator.Writer[table.Chunk], error) {
	w := &ingestWriter{bufferWriter: bufferWriter{ctx, zset.NewBuffer(s.layout, s.ingest.Dir)}, sink: s}
	w.next = Delivery{Watermark: flow.MinTime, Events: s.capture.initial(ctx.Restored == 0)}
	if ctx.Restored == 0 || s.capture != nil { // A CDC source may wait for a checkpoint after its snapshot.
		s.ingest.requestCheckpoint()
	}
	return w, nil
}

func (s *ingestSink) Committer(ctx *operator.CommitterContext) (operator.Committer, error) {
	return &ingestCommitter{s, ctx.Staging, ctx.Anew}, nil
}

type ingestWriter struct {
	bufferWriter
	sink  *ingestSink
	next  Delivery
	dirty bool
	// full indicates that the writer has requested a checkpoint before the end of the interval.
	full bool
	rows int64 // that it has received
	// void indicates that the database would discard the rows until the next snapshot.
	void bool
	// parts, once it is set, replaces the buffer.
	parts PartWriter
	kept  keptChunks
}

// changed makes sure that a checkpoint follows.
func (w *ingestWriter) changed() {
	if !w.dirty {
		w.sink.ingest.requestAfterInterval()
	}
	w.dirty = true
}

func (w *ingestWriter) Write(b *flow.Batch[table.Chunk]) error {
	w.changed()
	if w.parts == nil && w.sink.layout.Append && w.buffer.Bytes() == 0 {
		w.parts = w.sink.ingest.Parts(w.sink.layout)
	}
	if w.isAhead() {
		w.sink.ingest.committing.RLock()
		defer w.sink.ingest.committing.RUnlock()
	}
	for i := range b.Values {
		if c := w.sink.capture; c != nil && c.Direct {
			w.apply(c.take(func(e queuedEvents) bool { return e.rows <= w.rows }))
		}
		w.rows += int64(b.Values[i].Len())
		if err := w.add(&b.Values[i]); err != nil {
			return err
		}
	}
	if !w.full && w.isAhead() && w.sink.ingest.waiting.Load() {
		w.full = true
		w.sink.ingest.requestCheckpoint()
	}
	return nil
}

// isAhead reports whether the rows since the last checkpoint exceed [ingestBytes].
func (w *ingestWriter) isAhead() bool {
	return w.buffer.Bytes() > ingestBytes || w.parts != nil && w.parts.Bytes() > ingestBytes
}

func (w *ingestWriter) add(c *table.Chunk) error {
	switch {
	case c.Len() == 0:
		return nil
	case w.sink.layout.Append && c.Gone != nil && slices.ContainsFunc(eval.Selection(c), func(row int32) bool { return c.Gone[row] }):
		return retractionFailure()
	case w.parts == nil:
		return w.buffer.AddChunk(w.ctx.Context, c)
	}
	before := w.parts.Bytes()
	if err := w.parts.Add(w.ctx.Context, c); err != nil {
		return err
	}
	w.kept.add(w.sink.ingest.Chunks, c, w.parts.Bytes()-before)
	return nil
}

// discard drops the rows since the last checkpoint.
func (w *ingestWriter) discard() {
	w.buffer.Close()
	if w.parts != nil {
		w.parts.Close()
	}
	w.sink.ingest.Chunks.release(w.kept.bytes)
	w.kept = keptChunks{}
}

func (w *ingestWriter) Close() error {
	w.discard()
	w.sink.ingest.Chunks.release(w.sink.prepared.discard())
	return nil
}

func (w *ingestWriter) apply(e Events) {
	w.next.add(e)
	w.void = w.next.Void || w.void && !e.Begun
	if w.void || e.Begun && w.sink.capture.Direct {
		w.discard()
	}
}

// Watermark implements [operator.WatermarkWriter].
func (w *ingestWriter) Watermark(t flow.Time) {
	if w.sink.timed && t > w.next.Watermark {
		w.next.Watermark = t
		w.changed()
	}
}

func (w *ingestWriter) Prepare(b flow.Barrier) (_ []byte, err error) {
	if c := w.sink.capture; c != nil {
		w.apply(c.take(func(e queuedEvents) bool { return e.epoch != 0 && e.epoch <= b.Epoch }))
	}
	forced := w.sink.ingest.forced.Swap(false)
	if !forced && !w.dirty && w.next.Events == (Events{}) {
		return nil, nil
	}
	d := w.next
	if w.dirty {
		w.sink.ingest.prepared.Store(new(time.Now()))
	}
	w.dirty = false
	w.full = false
	w.next.Events = Events{}
	if d.Changes, err = w.buffer.Seal(w.ctx.Context); err != nil {
		return nil, err
	}
	defer d.Changes.Close()
	if w.parts != nil {
		if d.Parts, err = w.parts.Seal(w.ctx.Context); err != nil {
			return nil, err
		}
		w.sink.prepared.put(b.Epoch, w.kept)
		w.kept = keptChunks{}
	}
	return encodeDelivery(w.ctx, &d)
}

type ingestCommitter struct {
	sink    *ingestSink
	staging stagedFiles
	// fresh indicates that the job has started with empty state.
	fresh bool
}

func (*ingestCommitter) Commit(context.Context, flow.Epoch, [][]byte) error {
	return errors.New("the sinks of sources are committed only together")
}

func (*ingestCommitter) Close() error { return nil }

// CommitGroup implements [commitgroup.Committer].
func (*ingestCommitter) CommitGroup() string { return "the database" }

// CommitTogether implements [commitgroup.Committer].
func (c *ingestCommitter) CommitTogether(ctx context.Context, members []commitgroup.Member) error {
	in := c.sink.ingest
	in.committing.Lock()
	defer in.committing.Unlock()
	all := make([]Delivery, len(in.sinks))
	checkpoint := flow.Epoch(0)
	for _, m := range members {
		member := m.Committer.(*ingestCommitter)
		d := &all[member.sink.index]
		d.Changes = zset.NewChanges(in.Dir)
		d.Watermark = flow.MinTime
		for _, prepared := range m.Committables {
			checkpoint = max(checkpoint, prepared.Epoch)
			kept := member.sink.prepared.take(prepared.Epoch)
			defer in.Chunks.release(kept.bytes)
			if err := d.decode(ctx, member.staging, prepared.Prepared[0], kept); err != nil {
				return err
			}
		}
		if l := member.sink.layout; len(m.Committables) > 1 && !l.Append { // Those of aborted checkpoints are among them.
			merged := zset.NewBuffer(l, in.Dir)
			err := merged.AddChanges(ctx, d.Changes)
			d.Changes.Close()
			if err == nil {
				d.Changes, err = merged.Seal(ctx)
			}
			if err != nil {
				return err
			}
		}
	}
	if err := in.Commit(ctx, uint64(checkpoint), all); err != nil {
		return err
	}
	in.delivered = uint64(checkpoint)
	return nil
}
