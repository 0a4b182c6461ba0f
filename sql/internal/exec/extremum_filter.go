package exec

import (
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/table"
)

// leaders leaves out the rows that are beaten by one which its task has seen. What it knows is no state: where it forgets, more rows pass.
type leaders struct {
	step[table.Chunk]
	of      *logical.ExtremumFilter
	keys    []eval.Program
	value   eval.Program
	store   table.Store
	compare eval.Comparator
	want    int // how a better value compares with the one there is

	index *index
	best  table.Vector // of each group
	held  int          // bytes of texts that have been there
	// came and went are the rows since it has begun anew. Where too many went, the next so many are not looked at.
	came, went, unseen int

	// Of the chunk in hand.
	ids     []int32
	windows table.Vector
}

func newLeaders(n *logical.ExtremumFilter) (l *leaders, err error) {
	l = &leaders{of: n, store: n.Value.Type().Kind.Store(), compare: eval.ComparatorOf(n.Value.Type()), want: 1 - 2*eval.Bit(n.Minimum)}
	var types []table.Type
	for _, k := range n.Keys {
		types = append(types, k.Type())
	}
	if n.Size > 0 {
		types = append(types, table.Int64.Of())
	}
	l.index = newIndex(types)
	if l.keys, err = eval.CompileAll(n.Keys); err == nil {
		l.value, err = eval.Compile(n.Value, false)
	}
	return l, err
}

func (l *leaders) Inlet(flow.Port) any { return l }

func (l *leaders) Receive(b *flow.Batch[table.Chunk]) error {
	for _, c := range b.Values {
		l.count(&c)
		if l.unseen > 0 {
			l.unseen -= c.Len()
		} else if err := l.choose(&c); err != nil {
			return err
		}
		if err := l.send(c); err != nil {
			return err
		}
	}
	return nil
}

// choose leaves out the rows of a chunk that are beaten.
func (l *leaders) choose(c *table.Chunk) error {
	v, err := l.look(c)
	if err != nil {
		return err
	}
	rows := eval.Selection(c)
	c.Chosen = []int32{}
	for n, row := range rows {
		if v.Null(int(row)) || l.compare(v, int(row), &l.best, int(l.ids[n])) == 0 || l.of.Size > 0 && c.Columns[l.of.Time].Integers[row] == l.windows.Integers[row] {
			c.Chosen = append(c.Chosen, row)
		}
	}
	l.came, l.went = l.came+len(rows), l.went+len(c.Chosen)
	if len(l.index.keys) >= maxGroups || l.held >= maxHeld {
		if l.went > l.came/4*3 {
			l.unseen = aloneFor
		}
		l.index.forget()
		l.best, l.held, l.came, l.went = table.Vector{}, 0, 0, 0
	}
	return nil
}

// look finds the groups of a chunk's rows, and keeps the best value of each. It returns the values.
func (l *leaders) look(c *table.Chunk) (*table.Vector, error) {
	v, err := l.value(c, c.Chosen)
	if err != nil {
		return nil, err
	}
	keys, err := eval.EvaluateAll(l.keys, c)
	if err != nil {
		return nil, err
	}
	rows := eval.Selection(c)
	if l.of.Size > 0 {
		times := &c.Columns[l.of.Time]
		l.windows.Integers = eval.Sized(l.windows.Integers, c.Rows)
		l.windows.Nulls = times.Nulls
		starts(times.Integers, rows, l.of.Size, l.windows.Integers)
		keys = append(keys, &l.windows)
	}
	known := len(l.index.keys)
	l.ids = l.index.find(keys, rows, l.ids)
	for range l.index.keys[known:] {
		at := l.best.Grow(l.store)
		l.best.SetNull(at, at+1)
	}
	for n, row := range rows {
		if id := int(l.ids[n]); !v.Null(int(row)) && (l.best.Nulls[id] || l.compare(v, int(row), &l.best, id)*l.want > 0) {
			l.best.Nulls[id] = false
			if eval.Copy(l.store, &l.best, id, v, int(row)); l.store == table.InTexts {
				l.best.Texts[id] = strings.Clone(v.Texts[row]) // it may be a part of many
				l.held += len(v.Texts[row])
			}
		}
	}
	return v, nil
}
