package sort

import (
	"bytes"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// sortedRank numbers the rows of each partition in a job without checkpoints. It sorts its input, so neither the size nor
// the number of the partitions is limited by memory.
type sortedRank struct {
	base.Operator[table.Chunk]
	node  *logical.Rank
	input *PartitionSorter
	// best holds the first rows so far of the partitions that fit, in order, if there is a limit. Rows that are beyond
	// the limit in these partitions are dropped without being sorted. For dense_rank, it has one row for each sort key.
	best      map[string]*[]keyedRow
	bestBytes int
	// offered counts the rows that have arrived while best was full, and missed those whose partition it lacked.
	offered, missed int
	memory          *mempool.Reservation // of best
}

const (
	// maxBestRows is the largest limit for which sortedRank.best is maintained, because an insertion moves its rows.
	maxBestRows = 256
	// maxBestBytes bounds sortedRank.best. Beyond that, its cache misses cost more than sorting.
	maxBestBytes = 16 << 20
	// After sampledOffers rows, a full sortedRank.best is abandoned if it lacks the partitions of most.
	sampledOffers = 1 << 14
	// The memory of an element of sortedRank.best, and of a row in it, besides their data.
	bestPartitionBytes, bestRowBytes = 64, 48
)

func newSortedRank(n *logical.Rank) *sortedRank {
	o := &sortedRank{node: n, input: NewPartitionSorter(n.Input.Columns(), n.Keys)}
	o.input.deterministic = true
	if 0 < n.Limit && n.Limit <= maxBestRows {
		o.best = map[string]*[]keyedRow{}
		o.input.intercept = o.offer
	}
	return o
}

func (o *sortedRank) Open(ctx *operator.Context) error {
	o.input.Open(ctx)
	o.memory = mempool.Reserve(ctx.Task.Context(), ctx.Name, "")
	return o.Operator.Open(ctx)
}

func (o *sortedRank) Inlet(flow.Port) any { return o }

func (o *sortedRank) Close() error {
	o.memory.Free()
	return o.input.Close()
}

func (o *sortedRank) Receive(b *flow.Batch[rowenc.Encoded]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	if err := o.input.Add(b); err != nil || o.best == nil {
		return err
	}
	if o.offered >= sampledOffers && o.offered < 2*o.missed {
		defer func() {
			o.best = nil
			o.input.intercept = nil
		}()
	} else if o.memory.TryResize(int64(o.bestBytes)) {
		return nil
	}
	return o.flushBest()
}

// flushBest moves the rows of best to the sorter.
func (o *sortedRank) flushBest() error {
	for _, rows := range o.best {
		for _, r := range *rows {
			if err := o.input.put(r); err != nil {
				return err
			}
		}
	}
	clear(o.best)
	o.bestBytes = 0
	o.memory.Free()
	return nil
}

// offer drops a row, retains it in best, or passes it to the sorter. The last is always correct.
func (o *sortedRank) offer(r keyedRow) error {
	best := o.best[string(r.data[:r.partitionEnd])]
	hasRoom := o.bestBytes+len(r.data) < maxBestBytes
	if !hasRoom {
		o.offered++
	}
	if best == nil {
		if !hasRoom {
			o.missed++
			return o.input.put(r)
		}
		best = new([]keyedRow)
		o.best[string(r.data[:r.partitionEnd])] = best
		o.bestBytes = o.bestBytes + r.partitionEnd + bestPartitionBytes
	}
	rows := *best
	last := len(rows) - 1
	full := int64(len(rows)) == o.node.Limit
	if full && bytes.Compare(r.data, rows[last].data) >= 0 {
		return o.putIfTied(r, rows[last])
	}
	at, _ := slices.BinarySearchFunc(rows, r, func(a, b keyedRow) int { return bytes.Compare(a.data, b.data) })
	isTied := func(i int) bool { return 0 <= i && i <= last && bytes.Equal(rows[i].sortKey(), r.sortKey()) }
	if o.node.Name == "dense_rank" && (isTied(at-1) || isTied(at)) || !hasRoom && (!full || cap(rows[last].data) < len(r.data)) {
		return o.input.put(r)
	}
	var reused []byte
	if full {
		newLast := r
		if at < last {
			newLast = rows[last-1]
		}
		if err := o.putIfTied(rows[last], newLast); err != nil {
			return err
		}
		rows, reused = rows[:last], rows[last].data
	} else {
		o.bestBytes += bestRowBytes
	}
	r.data = append(reused[:0], r.data...)
	*best, o.bestBytes = slices.Insert(rows, at, r), o.bestBytes+cap(r.data)-cap(reused)
	return nil
}

// putIfTied handles a row that sorts after all of its partition's rows in best, of which there are as many as the limit.
func (o *sortedRank) putIfTied(r, last keyedRow) error {
	if o.node.Name != "row_number" && bytes.Equal(r.sortKey(), last.sortKey()) {
		return o.input.put(r)
	}
	return nil
}

// Watermark holds back event time until the result has been emitted.
func (o *sortedRank) Watermark(flow.Time) (flow.Time, error) { return flow.MinTime, nil }

func (o *sortedRank) EndInput(flow.Port) error { return base.EmitAtEnd(o, o.Task, o.emitResult) }

// emitResult emits the rows of all partitions.
func (o *sortedRank) emitResult() error {
	if o.Stopped {
		return nil
	}
	if err := o.flushBest(); err != nil {
		return err
	}
	ranks, output := rankCounter{function: o.node.Name}, newSortOutput(logical.ColumnTypes(o.node.Input.Columns()), true, o.Send)
	err := o.input.Drain(func(first bool, key, row []byte) error {
		if first {
			ranks.restart()
		}
		if rank := ranks.next(key); o.node.Limit == 0 || rank <= o.node.Limit {
			return output.add(row, rank)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return output.flush()
}

// rankCounter computes row_number, rank or dense_rank for rows that arrive in order.
type rankCounter struct {
	function   string
	rows, rank int64
	lastKey    []byte
}

// restart starts the next partition.
func (r *rankCounter) restart() { r.rows, r.rank = 0, 0 }

// next returns the rank of the next row, which has the given sort key.
func (r *rankCounter) next(key []byte) int64 {
	r.rows++
	switch {
	case r.function == "row_number":
		return r.rows
	case r.rows == 1 || !bytes.Equal(key, r.lastKey):
		r.lastKey = append(r.lastKey[:0], key...)
		r.rank++
		if r.function == "rank" {
			r.rank = r.rows
		}
	}
	return r.rank
}
