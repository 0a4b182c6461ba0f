package join

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// buildMessage is the record type of a build stage's broadcast exchange.
type buildMessage struct {
	// Attempt identifies messages that an unaligned checkpoint has saved. The sender repeats them from its log.
	Attempt flow.Attempt
	// Chunk has one string, which consists of frames. Checkpoints store the schema of this type, so it must not change.
	Chunk table.Chunk
	// Senders is the number of sending subtasks in the message that completes a sender's rows, and otherwise 0.
	Senders int
	// Checkpoint is that of the last barrier that the sender handled before that message.
	Checkpoint flow.Epoch
}

// layout returns the input columns that a stage logs, and the layout of its table, which has the same columns.
func (s *buildStage) layout() (logged []int, layout block.Layout) {
	n := s.node
	layout = block.Layout{Types: logical.ColumnTypes(n.Columns()), Key: n.Key}
	if !n.KeysOnly {
		return logical.AllColumns(n), layout
	}
	return n.Key, block.Layout{Types: layout.KeyTypes(), Key: firstColumns(len(n.Key))}
}

func firstColumns(n int) []int {
	key := make([]int, n)
	for i := range key {
		key[i] = i
	}
	return key
}

// buildSender broadcasts the input of a build stage. See buildStage.
type buildSender struct {
	base.Operator[buildMessage]
	checkpoints bool
	stored      []int
	layout      block.Layout
	log         rowLog
	replayed    bool
	checkpoint  flow.Epoch

	encoder  *block.Encoder
	columns  []table.Vector
	key      []*table.Vector
	rows     []int32
	messages flow.Batch[buildMessage]
}

func newBuildSender(stage *buildStage, checkpoints bool) *buildSender {
	stored, layout := stage.layout()
	return &buildSender{checkpoints: checkpoints, stored: stored, layout: layout, encoder: block.NewEncoder(layout.Types),
		columns: make([]table.Vector, len(stored))}
}

func (s *buildSender) Open(ctx *operator.Context) (err error) {
	if err := s.Operator.Open(ctx); err != nil {
		return err
	}
	s.log, err = openRowLog(ctx, s.checkpoints, s.layout.Types)
	return err
}

func (s *buildSender) Inlet(flow.Port) any { return s }

// Borrows implements [base.Borrower].
func (*buildSender) Borrows() bool { return true }

func (s *buildSender) Receive(b *flow.Batch[table.Chunk]) error {
	if err := s.rebroadcast(); err != nil {
		return err
	}
	for _, c := range b.Values {
		s.Count(&c)
		for j, from := range s.stored {
			s.columns[j] = c.Columns[from]
		}
		c.Columns = s.columns
		if s.log.enabled() {
			s.log.add(&c)
		}
		if err := s.broadcastRows(&c); err != nil {
			return err
		}
	}
	return nil
}

// broadcastRows sends the rows that can have a match. It modifies the selection of c.
func (s *buildSender) broadcastRows(c *table.Chunk) error {
	s.key = s.layout.KeyOf(c, s.key)
	s.rows = resized(s.rows, c.Len())
	c.Chosen = withoutNulls(s.key, eval.Selection(c), s.rows)
	return s.broadcast(buildMessage{Chunk: table.Chunk{Rows: 1, Columns: []table.Vector{{Texts: []string{s.encoder.Frames(c)}}}}})
}

func (s *buildSender) broadcast(m buildMessage) error {
	m.Attempt = s.Attempt
	s.messages.Values = append(s.messages.Values[:0], m)
	return s.Out.Send(&s.messages)
}

// rebroadcast broadcasts the restored rows, once.
func (s *buildSender) rebroadcast() error {
	if s.replayed {
		return nil
	}
	s.replayed = true
	return s.log.replay(s.broadcastRows)
}

func (s *buildSender) Barrier(b flow.Barrier) ([]byte, error) {
	if s.log.enabled() {
		s.log.Flush()
		s.checkpoint = b.Epoch
	}
	return nil, nil
}

func (s *buildSender) EndInput(flow.Port) error {
	if s.Stopped {
		return nil
	}
	if err := s.rebroadcast(); err != nil {
		return err
	}
	return s.broadcast(buildMessage{Senders: s.Parallelism, Checkpoint: s.checkpoint})
}

// buildReceiver builds the hash table of a stage. Only one subtask in each process does so; the others discard their
// input. If the table does not fit in memory, it is partitioned into a spill file instead.
type buildReceiver struct {
	operator.Base
	stage   *buildStage
	entered bool
	result  *buildResult // nil if another subtask builds the table, and after it is published
	decoder *block.Decoder
	// complete counts the senders that have sent all their rows, out of senders.
	complete, senders int
}

func (r *buildReceiver) Open(ctx *operator.Context) error {
	r.Context = ctx
	r.entered = true
	r.stage.enter(nil)
	if !r.stage.claim() {
		return nil
	}
	_, layout := r.stage.layout()
	r.decoder = block.NewDecoder(layout.Types)
	r.result = &buildResult{tableBuilder: tableBuilder{table: newHashTable(layout), dir: spillDir(ctx),
		memory: mempool.Reserve(ctx.Task.Context(), "the hash table of a join", "")}}
	return nil
}

func (r *buildReceiver) Inlet(flow.Port) any { return r }

func (r *buildReceiver) Receive(b *flow.Batch[buildMessage]) error {
	r.Metrics.RecordsIn.Add(int64(len(b.Values)))
	for i := range b.Values {
		switch m := &b.Values[i]; {
		case r.result == nil || m.Attempt != r.Attempt:
		case m.Senders > 0:
			r.complete, r.senders = r.complete+1, m.Senders
			r.result.checkpoint = max(r.result.checkpoint, m.Checkpoint)
		default:
			if err := r.decoder.Each(m.Chunk.Columns[0].Texts[0], r.add); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *buildReceiver) add(c *table.Chunk) error {
	switch result := r.result; {
	case len(r.stage.node.Key) == 0: // A scalar subquery is never spilled.
		result.grow(c)
	case !r.stage.node.KeysOnly:
		return result.add(c)
	case result.table != nil && !result.grow(c):
		result.dropTable() // The runtime filters will pass all rows.
	}
	return nil
}

// finish derives what the readers of the stage need, and releases the rest.
func (r *buildReceiver) finish() error {
	result := r.result
	h := result.table
	switch {
	case result.spilled != nil:
		r.Log.Debug("the build side of a join does not fit in memory and was spilled")
		return result.spilled.Flush()
	case h == nil:
		return nil
	case r.stage.node.KeysOnly:
		h.markDense(stagePositions)
		result.filter = newKeyFilter(h)
		result.dropTable()
		result.memory.Set(8 * int64(len(result.filter.words)))
		return nil
	}
	h.index(stagePositions)
	filterBytes := 0
	if r.stage.filtered.Load() {
		result.filter = newKeyFilter(h)
		filterBytes = 8 * len(result.filter.words) * function.Bit(!h.dense)
	}
	if len(h.layout.Key) == 0 && h.Len() > 0 {
		result.values = vector.Own(new(h.Slice(new(block.Buffers), 0, 1))).Columns
	}
	if h.dense && !slices.Contains(r.stage.joined, h.layout.Key[0]) { // The bitmap has all that probes need.
		h.Columns[h.layout.Key[0]].Reset()
	}
	result.memory.Set(h.size() + int64(filterBytes))
	return nil
}

func (r *buildReceiver) EndInput(flow.Port) error {
	result := r.result
	if result == nil {
		return nil
	}
	if r.senders == 0 || r.complete < r.senders {
		r.stage.publish(nil)
		return nil
	}
	if err := r.finish(); err != nil {
		return err
	}
	r.result = nil
	r.decoder = nil
	r.stage.publish(result)
	return nil
}

func (r *buildReceiver) Close() error {
	r.result.release()
	if r.entered {
		r.stage.leave()
	}
	return nil
}
