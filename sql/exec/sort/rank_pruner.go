package sort

import (
	"math"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/exec/grouptable"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

const (
	// maxPrunedLimit is the greatest limit for which rows are pruned, because an insertion moves as many digits.
	maxPrunedLimit = 256
	// maxPrunerBytes bounds the memory of a rankPruner. Beyond that, its cache misses cost more than sorting.
	maxPrunerBytes = 8 << 20
	// minCompactedRows is the number of rows that a rankPruner adds between compactions, at least.
	minCompactedRows = 1 << 14
	// bypassFactor is the number of rows that pass unexamined for each row of an attempt that has pruned too few.
	bypassFactor = 16
)

// rankPruner drops rows whose rank certainly exceeds the limit, before they are exchanged. It has no state, because it
// sends its rows before each barrier.
//
// The digit of a row is a number that never descends in the order of the first sort key. For each partition, the pruner
// knows as many of the least digits as the limit. A row with a greater digit is dropped on arrival, or by a later
// compaction: the latest row of each key is usually wanted from an input in which every row is later than those before.
type rankPruner struct {
	base.Operator[table.Chunk]
	node   *logical.Rank
	key    Key
	groups *grouptable.Table
	least  []uint64 // ascending for each partition; distinct for dense_rank
	memory *mempool.Reservation

	rows, spare *block.Block
	held        []heldRow
	compacted   int // the number of rows after the last compaction
	// examined counts the rows since the last flush, and bypassed those that are yet to pass unexamined.
	examined, bypassed int

	keys            []*table.Vector
	ids, selected   []int32
	digits          []uint64
	bytes           []byte
	values, decoded vector.Buffer
	gathered        block.Buffers
}

type heldRow struct {
	digit     uint64
	partition int32
}

// newRankPruner returns nil if the rows of a ranking cannot be pruned.
func newRankPruner(n *logical.Rank) *rankPruner {
	types := logical.ColumnTypes(n.Input.Columns())
	order := WindowKeys(n.Partition, n.Keys, types)[len(n.Partition):]
	if n.Limit == 0 || n.Limit > maxPrunedLimit || len(order) == 0 {
		return nil
	}
	return &rankPruner{node: n, key: order[0], groups: NewPartitionTable(n.Partition, types), rows: block.New(types), spare: block.New(types)}
}

// NewPartitionTable returns a table that numbers the partitions by some columns.
func NewPartitionTable(columns []int, types []table.Type) *grouptable.Table {
	keyTypes := make([]table.Type, len(columns))
	for i, c := range columns {
		keyTypes[i] = types[c]
	}
	return grouptable.New(keyTypes)
}

func (p *rankPruner) Open(ctx *operator.Context) error {
	p.memory = Reserve(ctx)
	return p.Operator.Open(ctx)
}

// Borrows implements [base.Borrower].
func (*rankPruner) Borrows() bool { return true }

func (p *rankPruner) Inlet(flow.Port) any                  { return p }
func (p *rankPruner) Barrier(flow.Barrier) ([]byte, error) { return nil, p.flush() }
func (p *rankPruner) EndInput(flow.Port) error             { return p.flush() }

func (p *rankPruner) Close() error {
	p.rows.Reset()
	p.memory.Free()
	return nil
}

func (p *rankPruner) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		p.Count(&b.Values[i])
		if err := p.add(&b.Values[i]); err != nil {
			return err
		}
	}
	return nil
}

func (p *rankPruner) add(c *table.Chunk) error {
	rows := eval.Selection(c)
	if p.bypassed > 0 || len(rows) == 0 {
		p.bypassed -= len(rows)
		return p.Send(*c)
	}
	p.examined += len(rows)
	p.keys = p.keys[:0]
	for _, column := range p.node.Partition {
		p.keys = append(p.keys, &c.Columns[column])
	}
	p.ids = p.groups.Find(p.keys, rows, p.ids)
	p.findDigits(p.decoded.Decode(p.values.Gather(&c.Columns[p.key.Index], rows), nil, len(rows)))
	p.insertDigits()
	p.selected = p.selected[:0]
	for i, id := range p.ids {
		if r := (heldRow{p.digits[i], id}); p.mayRank(r) {
			p.selected = append(p.selected, rows[i])
			p.held = append(p.held, r)
		}
	}
	p.rows.Append(c.Columns, p.selected)
	if len(p.held) >= 2*p.compacted+minCompactedRows {
		p.compact()
	}
	size := p.rows.Bytes() + p.groups.Size() + int64(8*len(p.least)+16*len(p.held))
	if size <= maxPrunerBytes && p.memory.TryResize(size) {
		return nil
	}
	return p.flush()
}

// findDigits sets the digits of a flat or narrow vector. They do not depend on its encoding.
func (p *rankPruner) findDigits(v *table.Vector) {
	p.digits = grown(p.digits, len(p.ids))
	fixed := !v.Form.Narrow && fixedDigits(p.digits, v, p.key.Type.Kind.Store())
	plain := p.key.isString()
	flip := p.key.flip()
	for i := range p.digits {
		switch {
		case v.Null(i):
			p.digits[i] = -uint64(function.Bit(!p.key.NullsFirst))
		case fixed:
			p.digits[i] ^= flip
		case plain:
			p.digits[i] = stringDigit(v.Texts[i]) ^ flip
		default:
			p.bytes = p.key.appendBytes(p.bytes[:0], v, i)
			p.digits[i] = stringDigit(vector.String(p.bytes)) ^ flip
		}
	}
}

func (p *rankPruner) insertDigits() {
	limit := int(p.node.Limit)
	for range max(p.groups.Len(), 1)*limit - len(p.least) {
		p.least = append(p.least, math.MaxUint64)
	}
	if limit == 1 {
		for i, id := range p.ids {
			p.least[id] = min(p.least[id], p.digits[i])
		}
		return
	}
	dense := p.node.Name == "dense_rank"
	for i, id := range p.ids {
		least := p.least[int(id)*limit:][:limit]
		if p.digits[i] >= least[limit-1] {
			continue
		}
		if at, found := slices.BinarySearch(least, p.digits[i]); !found || !dense {
			copy(least[at+1:], least[at:])
			least[at] = p.digits[i]
		}
	}
}

func (p *rankPruner) mayRank(r heldRow) bool {
	return r.digit <= p.least[int64(r.partition+1)*p.node.Limit-1]
}

// drain emits the rows that may still be within the limit, keeps only their elements of held, and empties the block.
func (p *rankPruner) drain(emit Emit) error {
	defer p.rows.Reset()
	p.selected = p.selected[:0]
	for i, r := range p.held {
		if p.mayRank(r) {
			p.held[len(p.selected)] = r
			p.selected = append(p.selected, int32(i))
		}
	}
	p.held = p.held[:len(p.selected)]
	for rows := range slices.Chunk(p.selected, eval.RowsPerChunk) {
		c := p.rows.Gather(&p.gathered, rows)
		if err := emit.Rows(c.Columns, c.Rows, eval.Selection(&c)); err != nil {
			return err
		}
	}
	return nil
}

func (p *rankPruner) compact() {
	_ = p.drain(func(c *table.Chunk) error { // The callback returns no error.
		p.spare.Append(c.Columns, eval.Selection(c))
		return nil
	})
	p.rows, p.spare = p.spare, p.rows
	p.compacted = len(p.held)
}

// flush sends the rows, and forgets their partitions.
func (p *rankPruner) flush() error {
	if p.examined == 0 {
		return nil
	}
	err := p.drain(func(c *table.Chunk) error { return p.Lend(*c) })
	if 2*len(p.held) > p.examined {
		p.bypassed = bypassFactor * p.examined
	}
	p.groups = NewPartitionTable(p.node.Partition, logical.ColumnTypes(p.node.Input.Columns()))
	p.least = nil
	p.held = nil
	p.compacted = 0
	p.examined = 0
	p.memory.Free()
	return err
}
