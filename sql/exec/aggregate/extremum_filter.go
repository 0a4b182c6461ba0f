package aggregate

import (
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/grouptable"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// extremumFilter drops the rows whose value is worse than one that its task has seen for the same key. The best values
// are a cache, not checkpointed state: when the cache is reset, more rows pass.
type extremumFilter struct {
	base.Operator[table.Chunk]
	node    *logical.ExtremumFilter
	keys    []eval.Program
	value   eval.Program
	store   table.Store
	compare function.Comparator
	better  int // the result of comparing a better value with the best one

	index       *grouptable.Table
	best        table.Vector // by group
	stringBytes int          // the bytes of all strings stored since the last reset
	// seen and passed count rows since the last reset. If few were dropped, the next bypass rows are not examined.
	seen, passed, bypass int

	// For the current chunk.
	ids     []int32
	windows table.Vector
}

func newExtremumFilter(n *logical.ExtremumFilter) (f *extremumFilter, err error) {
	f = &extremumFilter{node: n, store: n.Value.Type().Kind.Store(), compare: function.ComparatorOf(n.Value.Type()),
		better: 1 - 2*function.Bit(n.Minimum)}
	var types []table.Type
	for _, k := range n.Keys {
		types = append(types, k.Type())
	}
	if n.Size > 0 {
		types = append(types, table.Int64.Of())
	}
	f.index = grouptable.New(types)
	if f.keys, err = eval.CompileAll(n.Keys); err == nil {
		f.value, err = eval.Compile(n.Value, false)
	}
	return f, err
}

func (f *extremumFilter) Inlet(flow.Port) any { return f }

func (f *extremumFilter) Receive(b *flow.Batch[table.Chunk]) error {
	for _, c := range b.Values {
		f.Count(&c)
		if f.bypass > 0 {
			f.bypass -= c.Len()
		} else if err := f.filter(&c); err != nil {
			return err
		}
		if err := f.Send(c); err != nil {
			return err
		}
	}
	return nil
}

// filter removes the rows that cannot be the extremum from a chunk's selection.
func (f *extremumFilter) filter(c *table.Chunk) error {
	v, err := f.observe(c)
	if err != nil {
		return err
	}
	rows := eval.Selection(c)
	c.Chosen = []int32{}
	for n, row := range rows {
		atWindowStart := f.node.Size > 0 && c.Columns[f.node.Time].Integers[row] == f.windows.Integers[row]
		if atWindowStart || v.Null(int(row)) || f.compare(v, int(row), &f.best, int(f.ids[n])) == 0 {
			c.Chosen = append(c.Chosen, row)
		}
	}
	f.seen, f.passed = f.seen+len(rows), f.passed+len(c.Chosen)
	if f.index.Len() >= maxGroups || f.stringBytes >= maxRetainedBytes {
		if f.passed > f.seen/4*3 {
			f.bypass = bypassRows
		}
		f.index.Reset()
		f.best = table.Vector{}
		f.stringBytes = 0
		f.seen = 0
		f.passed = 0
	}
	return nil
}

// observe finds the groups of a chunk's rows and updates their best values. It returns the rows' values.
func (f *extremumFilter) observe(c *table.Chunk) (*table.Vector, error) {
	v, err := f.value(c, c.Chosen)
	if err != nil {
		return nil, err
	}
	keys, err := eval.EvaluateAll(f.keys, c)
	if err != nil {
		return nil, err
	}
	rows := eval.Selection(c)
	if f.node.Size > 0 {
		times := &c.Columns[f.node.Time]
		f.windows.Integers = eval.Sized(f.windows.Integers, c.Rows)
		f.windows.Nulls = times.Nulls
		eval.RoundDown(times.Integers, rows, f.node.Size, f.windows.Integers)
		keys = append(keys, &f.windows)
	}
	known := f.index.Len()
	f.ids = f.index.Find(keys, rows, f.ids)
	for range f.index.Len() - known {
		at := f.best.Grow(f.store)
		f.best.SetNull(at, at+1)
	}
	for n, row := range rows {
		if id := int(f.ids[n]); !v.Null(int(row)) && (f.best.Nulls[id] || f.compare(v, int(row), &f.best, id)*f.better > 0) {
			f.best.Nulls[id] = false
			function.Copy(f.store, &f.best, id, v, int(row))
			if f.store == table.InTexts {
				f.best.Texts[id] = strings.Clone(v.Texts[row]) // do not retain the whole input buffer
				f.stringBytes += len(v.Texts[row])
			}
		}
	}
	return v, nil
}
