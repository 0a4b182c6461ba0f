package dataflow

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/commitgroup"
	"github.com/weirflow/weir/operator"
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
	// Commit receives a delivery for each sink, in the order of their creation.
	Commit func(ctx context.Context, checkpoint uint64, all []Delivery) error
	// Marker returns the number of the last checkpoint that the database has committed.
	Marker func() uint64

	// delivered is that number as the job knows it, or 0. It belongs to the committers.
	delivered  uint64
	sinks      []*ingestSink
	committing sync.RWMutex
	requested  atomic.Bool
	forced     atomic.Bool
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

// Sink adds the sink of one relation, which must have a single subtask. With timed, its watermarks are delivered too. c may be nil.
func (in *Ingest) Sink(l *zset.Layout, timed bool, c *Capture) operator.Sink[table.Chunk] {
	if c != nil {
		c.ingest = in
	}
	in.sinks = append(in.sinks, &ingestSink{in, l, timed, len(in.sinks), c})
	return in.sinks[len(in.sinks)-1]
}

type ingestSink struct {
	ingest  *Ingest
	layout  *zset.Layout
	timed   bool
	index   int
	capture *Capture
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
	rows  int64 // that it has received
}

// changed makes sure that a checkpoint follows.
func (w *ingestWriter) changed() {
	if !w.dirty {
		w.sink.ingest.requestCheckpoint()
	}
	w.dirty = true
}

func (w *ingestWriter) Write(b *flow.Batch[table.Chunk]) error {
	w.changed()
	if w.buffer.Bytes() > ingestBytes {
		w.sink.ingest.committing.RLock()
		defer w.sink.ingest.committing.RUnlock()
	}
	for i := range b.Values {
		if c := w.sink.capture; c != nil && c.Direct {
			w.apply(c.take(func(e queuedEvents) bool { return e.rows <= w.rows }))
		}
		w.rows += int64(b.Values[i].Len())
		if err := w.buffer.AddChunk(w.ctx.Context, &b.Values[i]); err != nil {
			return err
		}
	}
	return nil
}

func (w *ingestWriter) apply(e Events) {
	w.next.add(e)
	if w.next.Void || e.Begun && w.sink.capture.Direct {
		w.buffer.Close()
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
	w.dirty = false
	w.next.Events = Events{}
	if d.Changes, err = w.buffer.Seal(w.ctx.Context); err != nil {
		return nil, err
	}
	defer d.Changes.Close()
	return encodeDelivery(w.ctx, &d)
}

type ingestCommitter struct {
	sink    *ingestSink
	staging operator.Staging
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
			if err := d.decode(ctx, member.staging, prepared.Prepared[0]); err != nil {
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
