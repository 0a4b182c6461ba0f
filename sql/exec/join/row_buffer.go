package join

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// rowBuffer stores its input until some build stages are complete. It takes the place of a gatedSource where the same
// rows also feed one of those stages. It must be the head of its chain, or it would hold up the end of that stage.
//
// In a job without checkpoints, it receives frames instead of chunks, and stores them as they are.
type rowBuffer struct {
	base.Operator[table.Chunk]
	checkpoints bool
	reader      stageReader
	types       []table.Type
	encoder     *block.Encoder
	decoder     *block.Decoder
	log         rowLog
	queue       *block.Queue // if there is no log
	checkpoint  flow.Epoch
	// passing reports that the stored rows have been emitted, and ended that the input has ended.
	passing, ended bool
}

func newRowBuffer(types []table.Type, checkpoints bool) *rowBuffer {
	return &rowBuffer{checkpoints: checkpoints, types: types, encoder: block.NewEncoder(types), decoder: block.NewDecoder(types)}
}

func (b *rowBuffer) read(stages []*buildStage) { b.reader.read(stages) }

func (b *rowBuffer) Open(ctx *operator.Context) (err error) {
	if err := b.Operator.Open(ctx); err != nil {
		return err
	}
	b.reader.open(b.wake)
	b.wake() // The stages may have ended before this task started.
	b.queue = newQueue(ctx, "the buffer of a subquery")
	b.log, err = openRowLog(ctx, b.checkpoints, b.types)
	return err
}

// wake may be called from any goroutine. It does not emit rows itself, because mail can run in the middle of a barrier.
func (b *rowBuffer) wake() {
	b.Task.Mail(func() error { b.Task.WakeAt(b, b.Task.Now()); return nil })
}

func (b *rowBuffer) Inlet(flow.Port) any {
	if b.checkpoints {
		return b
	}
	return frameInlet{b}
}

func (b *rowBuffer) Receive(batch *flow.Batch[table.Chunk]) (err error) {
	for i := 0; i < len(batch.Values) && err == nil; i++ {
		c := &batch.Values[i]
		b.Count(c)
		switch {
		case b.passing:
			err = b.emit(c)
		case b.log.enabled():
			b.log.add(c)
		default:
			err = b.queue.Add(b.encoder.Frames(c))
		}
	}
	return err
}

type frameInlet struct{ *rowBuffer }

func (b frameInlet) Receive(batch *flow.Batch[rowenc.Encoded]) (err error) {
	b.Metrics.RecordsIn.Add(int64(len(batch.Values)))
	if b.passing {
		return b.decoder.Records(batch.Values, b.emit)
	}
	for i := 0; i < len(batch.Values) && err == nil; i++ {
		err = b.queue.Add(batch.Values[i].Row)
	}
	return err
}

func (b *rowBuffer) emit(c *table.Chunk) error { return b.Send(*c) }

// ProcessingTime emits the stored rows if the stages are complete.
func (b *rowBuffer) ProcessingTime(flow.Time) error {
	if b.passing || b.Stopped || !b.reader.ready(b.checkpoint) {
		return nil
	}
	b.passing = true
	b.reader.finish()
	if err := b.log.replay(b.emit); err != nil {
		return err
	}
	b.log.Clear()
	if err := b.queue.Drain(b.Task.Context(), b.decoder, b.emit); err != nil || !b.ended {
		return err
	}
	return b.Task.Advance(b, flow.MaxTime)
}

func (b *rowBuffer) Barrier(barrier flow.Barrier) ([]byte, error) {
	b.log.Flush()
	b.checkpoint = barrier.Epoch
	if !b.passing {
		b.wake()
	}
	return nil, nil
}

// Watermark holds back event time until the input has ended and all rows are emitted.
func (b *rowBuffer) Watermark(flow.Time) (flow.Time, error) { return flow.MinTime, nil }

func (b *rowBuffer) EndInput(flow.Port) error {
	b.ended = true
	if b.passing {
		return b.Task.Advance(b, flow.MaxTime)
	}
	return nil
}

// Holding implements [operator.Holder].
func (b *rowBuffer) Holding() bool { return !b.passing && !b.Stopped }

func (b *rowBuffer) Close() error {
	b.queue.Close()
	b.reader.close()
	return nil
}
