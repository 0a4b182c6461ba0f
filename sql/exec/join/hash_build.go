package join

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/recordstore"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// buildMessage is the record type of a build stage's broadcast exchange.
type buildMessage struct {
	// Attempt identifies messages that an unaligned checkpoint has saved. The sender repeats them from its log.
	Attempt flow.Attempt
	Chunk   table.Chunk
	// Senders is the number of sending subtasks in the message that completes a sender's rows, and otherwise 0.
	Senders int
	// Checkpoint is that of the last barrier that the sender handled before that message.
	Checkpoint flow.Epoch
}

// buildLayout returns the input columns that a stage's table stores, their types, and the key among them.
func buildLayout(n *logical.HashBuild) (stored []int, types []table.Type, key []int) {
	stored, key = logical.AllColumns(n), n.Key
	if n.KeysOnly {
		stored, key = n.Key, make([]int, len(n.Key))
		for i := range key {
			key[i] = i
		}
	}
	columns := n.Columns()
	for _, c := range stored {
		types = append(types, columns[c].Type)
	}
	return stored, types, key
}

// buildSender broadcasts the input of a build stage. See buildStage.
type buildSender struct {
	base.Operator[buildMessage]
	checkpoints bool
	stored      []int
	types       []table.Type
	encoder     base.RecordEncoder
	log         *recordstore.InputLog
	replayed    bool
	checkpoint  flow.Epoch
	messages    flow.Batch[buildMessage]
}

func newBuildSender(n *logical.HashBuild, checkpoints bool) *buildSender {
	stored, types, _ := buildLayout(n)
	return &buildSender{checkpoints: checkpoints, stored: stored, types: types,
		encoder: base.NewRecordEncoder(types, nil, base.MatchingKey)}
}

func (s *buildSender) Open(ctx *operator.Context) (err error) {
	if err := s.Operator.Open(ctx); err != nil {
		return err
	}
	s.log, err = recordstore.OpenInputLog(ctx, s.checkpoints)
	return err
}

func (s *buildSender) Inlet(flow.Port) any { return s }

func (s *buildSender) Receive(b *flow.Batch[table.Chunk]) error {
	if err := s.rebroadcast(); err != nil {
		return err
	}
	for i := range b.Values {
		s.Count(&b.Values[i])
		c := s.compact(&b.Values[i])
		if s.log != nil {
			s.log.Append(0, s.encoder.Encode(&c, nil), nil)
		}
		if err := s.broadcast(buildMessage{Chunk: c}); err != nil {
			return err
		}
	}
	return nil
}

// compact returns the stored columns of the selected rows. It copies strings, which may pin a whole block of a file.
func (s *buildSender) compact(c *table.Chunk) table.Chunk {
	out := table.Chunk{Rows: c.Len(), Columns: make([]table.Vector, len(s.stored))}
	for j, from := range s.stored {
		v := &out.Columns[j]
		if c.Chosen != nil {
			*v = c.Columns[from].Pick(c.Chosen)
		} else {
			*v = c.Columns[from].First(c.Rows)
			v.Texts = slices.Clone(v.Texts)
		}
		table.Own(v.Texts)
	}
	return out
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
	rows := rowenc.NewBuilder(s.types)
	return s.log.Replay(func(_ int, records []rowenc.Encoded) error {
		return s.broadcast(buildMessage{Chunk: rowenc.DecodeRows(rows, records)})
	})
}

func (s *buildSender) Barrier(b flow.Barrier) ([]byte, error) {
	if s.log != nil {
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
	key     []int
	entered bool
	result  *buildResult // nil if another subtask builds the table, and after it is published
	encoder base.RecordEncoder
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
	_, types, key := buildLayout(r.stage.node)
	r.key = key
	r.result = &buildResult{table: &hashTable{types: types},
		memory: mempool.Reserve(ctx.Task.Context(), "the hash table of a join", "")}
	keyTypes := make([]table.Type, len(key))
	for i, c := range key {
		keyTypes[i] = types[c]
	}
	r.encoder = base.NewRecordEncoder(types, keyTypes, base.DropNullKey)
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
			if err := r.add(&m.Chunk); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *buildReceiver) add(c *table.Chunk) error {
	h := r.result.table
	if h == nil {
		return r.spill(c)
	}
	h.add(c)
	if len(r.key) == 0 || h.rows < maxHashTableRows-eval.RowsPerChunk && r.result.memory.TryResize(h.bytes) {
		return nil
	}
	r.Log.Debug("the build side of a join does not fit in memory and is spilled", "rows", h.rows, "bytes", h.bytes)
	r.result.table, r.result.spilled = nil, recordstore.NewPartitions(r.Context, 0)
	defer r.result.memory.Free()
	for i := 0; i < len(h.chunks) && !r.stage.node.KeysOnly; i++ {
		if err := r.spill(&h.chunks[i]); err != nil {
			return err
		}
		h.chunks[i] = table.Chunk{}
	}
	return nil
}

func (r *buildReceiver) spill(c *table.Chunk) error {
	if r.stage.node.KeysOnly { // Its runtime filters pass all rows.
		return nil
	}
	key := make([]*table.Vector, len(r.key))
	for i, j := range r.key {
		key[i] = &c.Columns[j]
	}
	return r.result.spilled.AddAll(r.encoder.Encode(c, key), nil, nil)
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
	if h := result.table; h != nil {
		h.index(r.key)
		result.memory.Set(h.bytes)
	}
	r.result = nil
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
