package sortop

import (
	"bytes"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/internal/engine/extsort"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
)

// State describes the keyed state of a Merger that is checkpointed. The key is the number of the run, counted from 0,
// times 2^32 plus the index of the block.
var State = graph.State{Name: "runs", Kind: "value", Key: "int64", Value: "[]uint8"}

var hashKey = func() func(int64) flow.Hash {
	hash, err := keyhash.For[int64]()
	if err != nil {
		panic("sortop: int64 has no hash: " + err.Error())
	}
	return hash
}()

// Merger receives the runs of all producers and merges them.
type Merger struct {
	ctx    *operator.Context
	memory *mempool.Reservation
	runs   extsort.Runs
	open   map[uint64]*openRun // by Block.Run

	stored *state.Cells[int64, struct{}, []byte] // nil if the runs are not checkpointed
	next   []int64                               // for each stored run, the key of its first unread block
}

// openRun is a run that is being received.
type openRun struct {
	index int64        // of the block that continues it
	run   *extsort.Run // if it is not checkpointed
	key   int64        // of the next block, if it is
}

// Open prepares the merger. If checkpointed is true, the operator must have declared [State].
func (m *Merger) Open(ctx *operator.Context, checkpointed bool) (err error) {
	m.ctx = ctx
	m.open = map[uint64]*openRun{}
	m.memory = mempool.Reserve(ctx.Task.Context(), ctx.Name, "")
	m.runs.Dir = spillfile.Dir{FS: ctx.Batch.FS, Path: ctx.Batch.Dir}
	if !checkpointed || state.IsTransient(ctx.State) {
		return nil
	}
	m.stored, err = state.NewCells[int64, struct{}, []byte](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: State.Name})
	if err != nil {
		return err
	}
	for key := int64(0); m.stored.Find(hashKey(key), key, struct{}{}) != nil; key += 1 << 32 {
		m.next = append(m.next, key)
	}
	return nil
}

// formatKey is the key in the state under which HasFormat stores its argument.
const formatKey = -1

// HasFormat stores a description of the format of the entries in the state. It reports false if the state was restored
// from an unfinished sort with another description.
func (m *Merger) HasFormat(format []byte) bool {
	if m.stored == nil {
		return true
	}
	stored, fresh := m.stored.Ref(hashKey(formatKey), formatKey, struct{}{})
	if fresh {
		*stored = format
	}
	return bytes.Equal(*stored, format)
}

// Receive stores blocks. It implements operator.Receiver.
func (m *Merger) Receive(b *flow.Batch[Block]) error {
	m.ctx.Metrics.RecordsIn.Add(int64(len(b.Values)))
	for _, block := range b.Values {
		r := m.open[block.Run]
		if r == nil || r.index != block.Index {
			r = (&openRun{key: int64(len(m.next)) << 32})
			if m.stored == nil {
				r.run = m.runs.Begin()
			} else {
				m.next = append(m.next, r.key)
			}
			m.open[block.Run] = r
		}
		r.index = block.Index + 1
		if m.stored == nil {
			m.runs.Append(r.run, block.Data)
		} else {
			m.stored.Put(hashKey(r.key), r.key, struct{}{}, block.Data)
			r.key++
		}
	}
	return m.reserve(0)
}

// reserve reserves the blocks in memory and so many more bytes, and spills the blocks if that is refused.
func (m *Merger) reserve(more int64) error {
	if m.granted(more) {
		return nil
	}
	err := m.runs.Spill()
	m.memory.TryResize(more)
	return err
}

// granted also applies the budget of a task in batch mode.
func (m *Merger) granted(more int64) bool {
	size, budget := m.runs.Resident()+more, int64(m.ctx.Batch.Memory)
	return (budget == 0 || size <= budget) && m.memory.TryResize(size)
}

// take removes the next block of a checkpointed run from the state. It returns nil at the end of the run.
func (m *Merger) take(run int) ([]byte, error) {
	key := m.next[run]
	var data []byte
	if p := m.stored.Find(hashKey(key), key, struct{}{}); p != nil {
		data = *p
		m.stored.Delete(hashKey(key), key, struct{}{})
		m.next[run]++
	}
	return data, m.ctx.State.Err()
}

// checkEvery is the number of entries after which Emit checks its context and its reservation.
const checkEvery = 1024

// Emit passes the entries to emit in order, until emit returns false or an error, and then discards all runs. An entry is
// valid only during the call.
func (m *Merger) Emit(emit func(e *extsort.Entry) (more bool, err error)) error {
	ctx := m.ctx.Task.Context()
	for run := range m.next {
		m.runs.AddExternal(extsort.DefaultBlockSize, func() ([]byte, error) { return m.take(run) })
	}
	var buffers int64
	var err error
	fanIn := m.runs.FanIn(func(size int64) bool {
		buffers = size
		if err == nil {
			err = m.reserve(size)
		}
		return m.granted(size)
	})
	if err != nil {
		return err
	}
	entries, err := m.runs.Merge(ctx, fanIn)
	for n, more := 1, true; more && err == nil; n++ {
		var e *extsort.Entry
		if e, err = entries.Next(); e == nil {
			break
		}
		if more, err = emit(e); err == nil && n%checkEvery == 0 {
			if err = ctx.Err(); err == nil {
				err = m.reserve(buffers)
			}
		}
	}
	for run := range m.next {
		for data := []byte{}; data != nil && err == nil; {
			data, err = m.take(run)
		}
	}
	if err != nil {
		return err
	}
	m.next = nil
	if m.stored != nil {
		m.stored.Delete(hashKey(formatKey), formatKey, struct{}{})
	}
	clear(m.open)
	return m.Close()
}

// Close releases the memory and the spill files.
func (m *Merger) Close() error {
	m.memory.Free()
	return m.runs.Close()
}
