// Package sortop has the two halves of a parallel sort in a job graph, for the SDK. SQL has its own producer, and uses
// the merger in jobs with checkpoints.
//
//	input ─► Producer ─┐
//	input ─► Producer ─┼─ blocks of sorted runs ─► Merger ─► entries in order
//	input ─► Producer ─┘
//
// A [Producer] runs in the chain of each upstream task. It sorts as many entries as its memory holds, and sends them as a
// run. It never spills, and has no state: it sends what it holds before each barrier. The one [Merger] stores the runs
// and merges them when its input ends. Data is therefore written to disk once, unless there are too many runs for one
// merge. The callers convert between their records and entries; see package extsort.
//
// Invariants:
//
//  1. Entries with equal keys that pass through the same producer stay in order.
//  2. In a job with checkpoints, the merger stores the runs in keyed state and emits all entries between two barriers.
//     A restart therefore neither loses nor repeats an entry.
//  3. Blocks may arrive in any order, for example after a restore: a block that does not continue a run starts a new one.
package sortop

import (
	"math/rand/v2"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/engine/extsort"
	"github.com/weirflow/weir/operator"
)

// Block is a part of a sorted run. It is stored in unaligned checkpoints.
type Block struct {
	// Run is a random number that identifies the run, and Index is the position of the block in it.
	Run   uint64
	Index int64
	Data  []byte
}

const blockType = "sortop.Block"

// Output describes the output of the operator that has the Producer.
func Output() graph.Output { return graph.Output{Type: blockType, Impl: operator.EdgeOf[Block]()} }

// Input describes the input of the operator that has the Merger. That operator must have a parallelism of 1.
func Input(producer flow.OperatorID) graph.Input {
	sameKey := operator.HashFunc[Block](func(blocks []Block, dst []flow.Hash) []flow.Hash {
		for range blocks {
			dst = append(dst, hashKey(0))
		}
		return dst
	})
	return graph.Input{Name: "runs", Type: blockType,
		Edges: []graph.Edge{{From: producer, Exchange: graph.Exchange{Kind: graph.Hash, Key: "int64", Impl: sameKey}}}}
}

// maxRun is the largest run in bytes. Larger runs sort more slowly, and would keep the merger waiting.
const maxRun = 64 << 20

// Producer sorts the input of one task into runs.
type Producer struct {
	// Out is the operator's output.
	Out operator.Output[Block]

	task   operator.Task
	maxRun int64
	memory *mempool.Reservation
	buffer extsort.Buffer
	batch  flow.Batch[Block]
}

// Open prepares the producer.
func (p *Producer) Open(ctx *operator.Context) {
	p.task = ctx.Task
	p.Out.Metrics = ctx.Metrics
	p.maxRun = maxRun
	if ctx.Batch.Memory > 0 { // In batch mode, the head of the chain has the same budget.
		p.maxRun = min(maxRun, int64(ctx.Batch.Memory)/2)
	}
	p.memory = mempool.Reserve(ctx.Task.Context(), ctx.Name, "")
}

// Add copies an entry. It may send a run.
func (p *Producer) Add(key, value []byte) error {
	if growth := p.buffer.Growth(len(key) + len(value)); growth > 0 && !p.reserve(growth) {
		if err := p.makeRoom(len(key) + len(value)); err != nil {
			return err
		}
	}
	p.buffer.Add(key, value)
	return nil
}

// EndBatch sends a run if the pool has reduced the producer's memory. The operator calls it after each input batch.
func (p *Producer) EndBatch() error {
	if p.reserve(0) {
		return nil
	}
	return p.makeRoom(0)
}

func (p *Producer) reserve(growth int64) bool {
	size := p.buffer.Size() + growth
	return size <= p.maxRun && p.memory.TryResize(size)
}

// makeRoom sends a run, and releases the buffer unless it may be reused for an entry of n bytes.
func (p *Producer) makeRoom(n int) error {
	err := p.Flush()
	if !p.reserve(p.buffer.Growth(n)) {
		p.buffer = extsort.Buffer{}
		p.reserve(0)
	}
	return err
}

// Flush sends the buffered entries as a run. The operator calls it at each barrier.
func (p *Producer) Flush() error {
	if p.buffer.Len() == 0 {
		return nil
	}
	defer p.buffer.Reset()
	block := Block{Run: rand.Uint64()}
	return p.buffer.Sort().Blocks(extsort.DefaultBlockSize, func(data []byte) error {
		if err := p.task.Context().Err(); err != nil {
			return err
		}
		block.Data = slices.Clone(data)
		p.batch.Values = append(p.batch.Values[:0], block)
		block.Index++
		return p.Out.Send(&p.batch)
	})
}

// EndInput sends the last run and releases the memory.
func (p *Producer) EndInput() error {
	defer p.Close()
	return p.Flush()
}

// Close releases the memory.
func (p *Producer) Close() {
	p.buffer = extsort.Buffer{}
	p.memory.Free()
}
