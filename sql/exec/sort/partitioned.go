package sort

import (
	"cmp"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/exec/recordstore"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// NewStage creates the stage of one task.
type NewStage func(ctx *operator.Context, emit Emit) (Stage, error)

// FrameStage is a stage that stores frames, and therefore takes those of an exchange as they are.
type FrameStage interface {
	// AddFrame is like Add. It may retain the frame, which has the rows of the chunk.
	AddFrame(c *table.Chunk, frame string) error
}

// inputStore is where an operator has its input until the end.
type inputStore uint8

const (
	inStage inputStore = iota // in a job without checkpoints
	inLog
	inLists // one value for each partition, which releases up to 0.3.0 can restore, but which must fit in memory
)

var listsState = opgraph.ValueState("rows", "[]string")

// BuildPartitioned builds an operator that passes whole partitions of a bounded input through a stage.
func BuildPartitioned(b *opgraph.Builder, kind string, newStage NewStage) ([]graph.Edge, error) {
	if b.Op.Inputs[0].Exchange == physical.Forward {
		return opgraph.Stateless(b, kind, func() (*chainedStage, error) { return &chainedStage{staged{newStage: newStage}}, nil })
	}
	in, err := b.BlockExchange(0, base.MatchingKey, nil)
	if err != nil {
		return nil, err
	}
	types := logical.ColumnTypes(b.Op.Inputs[0].From.Columns())
	store := inStage
	var states []graph.State
	if b.Op.Blocks {
		store = inLog
		states = []graph.State{recordstore.InputLogState}
	} else if b.Checkpoints {
		store = inLists
		states = []graph.State{listsState}
	}
	return b.Keyed(kind, in, states, func() operator.Operator { return newExchangedStage(types, store, newStage) }), nil
}

// staged is the part that the operators with a stage have in common.
type staged struct {
	base.Operator[table.Chunk]
	newStage NewStage
	stage    Stage
}

func (o *staged) Open(ctx *operator.Context) (err error) {
	if err := o.Operator.Open(ctx); err != nil {
		return err
	}
	o.stage, err = o.newStage(ctx, func(c *table.Chunk) error { return o.Lend(*c) })
	return err
}

// Watermark holds back event time until the result has been emitted.
func (*staged) Watermark(flow.Time) (flow.Time, error) { return flow.MinTime, nil }

func (o *staged) finish() error {
	if o.Stopped {
		return nil
	}
	return cmp.Or(o.stage.Finish(), o.stage.Close())
}

func (o *staged) Close() error {
	if o.stage == nil {
		return nil
	}
	return o.stage.Close()
}

// chainedStage shares the exchange of an earlier window, in a job without checkpoints.
type chainedStage struct{ staged }

// Borrows implements [base.Borrower].
func (*chainedStage) Borrows() bool { return true }

func (o *chainedStage) Inlet(flow.Port) any      { return o }
func (o *chainedStage) EndInput(flow.Port) error { return base.EmitAtEnd(o, o.Task, o.finish) }

func (o *chainedStage) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		o.Count(&b.Values[i])
		if err := o.stage.Add(&b.Values[i]); err != nil {
			return err
		}
	}
	return nil
}

// exchangedStage follows a hash exchange. In a job with checkpoints it only stores its input, and runs the stage between
// two barriers when the input has ended.
type exchangedStage struct {
	staged
	decoder *block.Decoder
	store   inputStore
	log     *recordstore.InputLog
	lists   base.Lists
	longest *mempool.Reservation // of a list
}

func newExchangedStage(types []table.Type, store inputStore, newStage NewStage) *exchangedStage {
	return &exchangedStage{staged: staged{newStage: newStage}, decoder: block.NewDecoder(types), store: store}
}

func (o *exchangedStage) Open(ctx *operator.Context) (err error) {
	switch {
	case o.store == inStage || state.IsTransient(ctx.State):
		o.store = inStage
	case o.store == inLog:
		o.log, err = recordstore.OpenInputLog(ctx, true)
	default:
		o.longest = mempool.Reserve(ctx.Task.Context(), "one partition of a window function", "add columns to PARTITION BY")
		o.lists, err = base.OpenLists(ctx, listsState.Name)
	}
	if err != nil {
		return err
	}
	return o.staged.Open(ctx)
}

func (o *exchangedStage) Inlet(flow.Port) any { return o }

func (o *exchangedStage) Receive(b *flow.Batch[rowenc.Encoded]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	if o.store == inStage || len(b.Values) == 0 {
		return o.add(b.Values)
	}
	hashes := operator.HashesOf(b, base.HashRecords, nil)
	if o.store == inLog {
		o.log.Append(0, b.Values, hashes)
		return nil
	}
	size := 0
	for i, r := range b.Values {
		o.lists.Append(hashes[i], r.Key, r.Row)
		size += len(r.Row) + int(unsafe.Sizeof(r.Row))
	}
	sampled := o.lists.Get(hashes[0], b.Values[0].Key) // One for each batch finds the long lists.
	return o.longest.Resize(max(o.longest.Size(), int64(size/len(b.Values))*int64(len(sampled))))
}

func (o *exchangedStage) add(records []rowenc.Encoded) error {
	frames, takesFrames := o.stage.(FrameStage)
	for ; takesFrames && len(records) > 0 && block.IsFrame(records[0].Row); records = records[1:] {
		for data := records[0].Row; data != ""; {
			c, rest := o.decoder.Decode(data)
			if err := frames.AddFrame(&c, data[:len(data)-len(rest)]); err != nil {
				return err
			}
			data = rest
		}
	}
	return o.decoder.Records(records, o.stage.Add)
}

func (o *exchangedStage) Barrier(b flow.Barrier) ([]byte, error) {
	o.log.Flush()
	return o.staged.Barrier(b)
}

func (o *exchangedStage) EndInput(flow.Port) (err error) {
	switch {
	case o.Stopped:
	case o.store == inLog:
		err = o.replayLog()
	case o.store == inLists:
		err = o.replayLists()
	}
	if err != nil {
		return err
	}
	return base.EmitAtEnd(o, o.Task, o.finish)
}

// replayLog moves the rows from the log to the stage.
func (o *exchangedStage) replayLog() (err error) {
	for group := 0; group < o.log.KeyGroups() && err == nil; group++ {
		err = o.log.ReplayGroup(group, func(_ int, records []rowenc.Encoded) error {
			o.State.Step() // The cache evicts the blocks that have been read.
			return cmp.Or(o.add(records), o.Task.Context().Err())
		})
		o.log.ClearGroup(group)
	}
	return cmp.Or(err, o.State.Err())
}

// replayLists moves the rows from the lists to the stage.
func (o *exchangedStage) replayLists() error {
	defer o.longest.Free()
	var records []rowenc.Encoded
	size := 0
	err := o.lists.Take(func(_ flow.Hash, _ string, rows []string) (err error) {
		for i := 0; i < len(rows) && err == nil; i++ {
			records = append(records, rowenc.Encoded{Row: rows[i]})
			size += len(rows[i])
			if len(records) == eval.RowsPerChunk || size >= base.BytesPerChunk {
				err = o.add(records)
				records = records[:0]
				size = 0
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	return cmp.Or(o.add(records), o.State.Err())
}

func (o *exchangedStage) Close() error {
	o.longest.Free()
	return o.staged.Close()
}
