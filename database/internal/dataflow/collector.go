package dataflow

import (
	"context"
	"sync/atomic"

	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Collector is the sink of a view's job. It must have a single subtask.
type Collector struct {
	layout *zset.Layout
	dir    string
	// changed is called with the first change after a flush, which may come from a timer.
	changed          func()
	flushed          chan *zset.Changes
	started, pending atomic.Bool
	// touched indicates that an operator has had a failing row since the last flush began.
	touched  atomic.Bool
	failures failureLedger
	// Restored is what the job had emitted, and not flushed, at the checkpoint from which it has started.
	Restored *zset.Changes
}

// NewCollector returns a collector that spills to a directory. changed must not block.
func NewCollector(l *zset.Layout, dir string, changed func()) *Collector {
	return &Collector{layout: l, dir: dir, changed: changed, flushed: make(chan *zset.Changes, 1)}
}

// Pending reports whether the collector has received changes since the last flush.
func (c *Collector) Pending() bool { return c.pending.Load() || c.touched.Load() }

// Touch records that an operator has a report for the next flush.
func (c *Collector) Touch() { c.raise(&c.touched) }

func (c *Collector) raise(flag *atomic.Bool) {
	if !flag.Swap(true) {
		c.changed()
	}
}

var sinkInfo = operator.SinkInfo{Kind: "relation", Guarantee: graph.ExactlyOnce}

// Info implements [operator.Sink].
func (*Collector) Info() operator.SinkInfo { return sinkInfo }

// Writer implements [operator.Sink].
func (c *Collector) Writer(ctx *operator.WriterContext) (operator.Writer[table.Chunk], error) {
	c.started.Store(true)
	return &viewWriter{bufferWriter{ctx, zset.NewBuffer(c.layout, c.dir)}, c}, nil
}

// Committer implements [operator.Sink].
func (c *Collector) Committer(ctx *operator.CommitterContext) (operator.Committer, error) {
	return &viewCommitter{c, ctx.Staging}, nil
}

// bufferWriter is a writer that adds its rows to a buffer.
type bufferWriter struct {
	ctx    *operator.WriterContext
	buffer *zset.Buffer
}

func (w *bufferWriter) Write(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		if err := w.buffer.AddChunk(w.ctx.Context, &b.Values[i]); err != nil {
			return err
		}
	}
	return nil
}

func (*bufferWriter) Idle() error          { return nil }
func (*bufferWriter) Tick(flow.Time) error { return nil }
func (w *bufferWriter) Close() error       { w.buffer.Close(); return nil }

type viewWriter struct {
	bufferWriter
	collector *Collector
}

func (w *viewWriter) Write(b *flow.Batch[table.Chunk]) error {
	w.collector.raise(&w.collector.pending)
	return w.bufferWriter.Write(b)
}

func (w *viewWriter) Prepare(b flow.Barrier) ([]byte, error) {
	changes, err := w.buffer.Seal(w.ctx.Context)
	if err != nil {
		return nil, err
	}
	failing := w.collector.failures.settle(b)
	if b.Kind == flow.BarrierFlush {
		w.collector.pending.Store(false)
		w.collector.flushed <- changes
		return nil, nil
	}
	defer changes.Close()
	if err := w.buffer.AddChanges(w.ctx.Context, changes); err != nil { // The next flush returns them.
		return nil, err
	}
	return encodeDelivery(w.ctx, &Delivery{Changes: changes, failing: failing})
}

type viewCommitter struct {
	collector *Collector
	staging   operator.Staging
}

// Commit is called in the order of the checkpoints, each of which supersedes the ones before it.
func (c *viewCommitter) Commit(ctx context.Context, _ flow.Epoch, prepared [][]byte) error {
	if c.collector.started.Load() {
		return nil
	}
	c.collector.Restored.Close()
	d := &Delivery{Changes: zset.NewChanges(c.collector.dir)}
	c.collector.Restored = d.Changes
	err := d.decode(ctx, c.staging, prepared[0], keptChunks{})
	c.collector.failures.restore(d.failing)
	return err
}

func (*viewCommitter) Close() error { return nil }
