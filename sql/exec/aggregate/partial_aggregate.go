package aggregate

import (
	"encoding/binary"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// partialAggregate is the first phase of a bounded aggregation. It pre-aggregates rows before the exchange, as long as
// that reduces their number.
type partialAggregate struct {
	combinerOutput
	// simple reports that a single row can be encoded without the combiner.
	simple bool
	rows   int // since the last flush
	bypass int // the number of rows still to be sent without pre-aggregation
	one    eval.Partial
	key    []byte
}

// bypassRows is the number of rows after which pre-aggregation is tried again.
const bypassRows = 1 << 22

func newPartialAggregate(n *logical.Aggregate) (*partialAggregate, error) {
	c, err := newCombiner(n)
	if err != nil {
		return nil, err
	}
	simple := !slices.ContainsFunc(c.aggregates, func(a *eval.AggregateFunction) bool { return a.Distinct || a.Own != nil })
	return &partialAggregate{combinerOutput: combinerOutput{combiner: c}, simple: simple}, nil
}

func (p *partialAggregate) Inlet(flow.Port) any { return p }

func (p *partialAggregate) Receive(b *flow.Batch[table.Chunk]) (err error) {
	for i := 0; i < len(b.Values) && err == nil; i++ {
		c := &b.Values[i]
		p.Count(c)
		if p.bypass > 0 {
			p.bypass -= c.Len()
			err = p.sendRows(c)
		} else {
			err = p.combine(c)
		}
	}
	return err
}

func (p *partialAggregate) combine(c *table.Chunk) error {
	if err := p.combiner.add(c); err != nil {
		return err
	}
	p.rows += c.Len()
	if !p.combiner.full() {
		return nil
	}
	if p.simple && len(p.combiner.groups) > p.rows/2 {
		p.bypass = bypassRows
	}
	return p.flush()
}

func (p *partialAggregate) EndInput(flow.Port) error             { return p.flush() }
func (p *partialAggregate) Barrier(flow.Barrier) ([]byte, error) { return nil, p.flush() }

func (p *partialAggregate) flush() error {
	p.rows = 0
	return p.combinerOutput.flush()
}

// arguments evaluates the argument of each aggregate, but only for the rows that pass its filter: it may divide by zero.
func (p *partialAggregate) arguments(chunk *table.Chunk, filters []*table.Vector) (args []*table.Vector, err error) {
	args = make([]*table.Vector, len(filters))
	for j, program := range p.combiner.args {
		rows := chunk.Chosen
		if filters[j] != nil {
			if rows = eval.Chosen(filters[j], rows, chunk.Rows, nil); len(rows) == 0 {
				continue
			}
		}
		if program != nil {
			if args[j], err = program(chunk, rows); err != nil {
				return nil, err
			}
		}
	}
	return args, nil
}

// sendRows emits each row as a group of its own.
func (p *partialAggregate) sendRows(chunk *table.Chunk) error {
	c := p.combiner
	keys, err := eval.EvaluateAll(c.keys, chunk)
	if err != nil {
		return err
	}
	filters, err := eval.EvaluateAll(c.filters, chunk)
	if err != nil {
		return err
	}
	args, err := p.arguments(chunk, filters)
	if err != nil {
		return err
	}
	for _, row := range eval.Selection(chunk) {
		i := int(row)
		p.buf = rowenc.AppendKeys(p.buf, c.types, keys, i)
		p.ends = append(p.ends, len(p.buf))
		p.key = p.key[:0]
		if c.hasDisplayKey {
			p.key = rowenc.AppendRow(p.key, c.types, keys, i)
		}
		p.buf = append(binary.AppendUvarint(p.buf, uint64(len(p.key))), p.key...)
		for j, a := range c.aggregates {
			p.one = eval.Partial{}
			switch f := filters[j]; {
			case f != nil && (!f.Bools[i] || f.Null(i)):
			case c.args[j] == nil:
				p.one.Rows = 1
			case !args[j].Null(i):
				if err := a.Add(&p.one, args[j], i); err != nil {
					return err
				}
			}
			p.buf = p.one.Append(p.buf)
		}
		p.ends = append(p.ends, len(p.buf))
	}
	return p.sendRecords()
}
