package aggregate

import (
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/hashkey"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// partialGroup holds the partial aggregates of one group.
type partialGroup struct {
	Key string
	// DisplayKey is the encoded key as it was written, if equal keys can be written in several ways, such as 1.0 and
	// 1.00.
	DisplayKey string
	Parts      []eval.Partial
}

// A combiner is flushed when it has maxGroups groups, or retains maxRetainedBytes bytes of argument values.
const (
	maxGroups        = 1 << 15
	maxRetainedBytes = 4 << 20
)

// combiner pre-aggregates rows before the exchange.
type combiner struct {
	keys          []eval.Program
	args          []eval.Program // nil for count(*)
	filters       []eval.Program // nil where all rows count
	aggregates    []*eval.AggregateFunction
	types         []table.Type
	hasDisplayKey bool

	index         *hashkey.Index
	groups        []partialGroup
	parts         [][]eval.Partial // of groupsPerAllocation groups each
	distinct      []*distinctValues
	values        int // in all of them
	retainedBytes int // bytes of strings that aggregates with their own kernels have received

	// For the current chunk: the group of each row, the rows and groups that pass an aggregate's filter, and their
	// partials.
	ids, filteredRows, filteredIDs []int32
	at                             []*eval.Partial
}

func newCombiner(g *logical.Aggregate) (*combiner, error) {
	c := &combiner{}
	for _, k := range g.Keys {
		p, err := eval.Compile(k.Expr, false)
		if err != nil {
			return nil, err
		}
		t := k.Type()
		c.keys, c.types = append(c.keys, p), append(c.types, t)
		c.hasDisplayKey = c.hasDisplayKey || rowenc.Variable(t)
	}
	for _, a := range g.Aggregates {
		var arg, filter eval.Program
		var err error
		if a.Arg != nil {
			if arg, err = eval.Compile(a.Arg, false); err != nil {
				return nil, err
			}
		}
		if a.Filter != nil {
			if filter, err = eval.Compile(a.Filter, false); err != nil {
				return nil, err
			}
		}
		c.args, c.filters, c.aggregates = append(c.args, arg), append(c.filters, filter), append(c.aggregates, eval.AggregateOf(a))
	}
	for j, all := range distinctSets(g.Aggregates) {
		if all != nil {
			c.distinct = append(c.distinct, newDistinctValues(all, c.aggregates[j].ArgType))
		}
	}
	c.index = hashkey.NewIndex(c.types)
	return c, nil
}

// full reports whether the combiner must be flushed.
func (c *combiner) full() bool {
	return len(c.groups) >= maxGroups || c.values >= maxGroups || c.retainedBytes >= maxRetainedBytes
}

func (c *combiner) add(chunk *table.Chunk) error {
	rows, ids, err := c.find(chunk)
	if err != nil {
		return err
	}
	for _, d := range c.distinct {
		more, err := d.add(c, chunk, rows, ids)
		if err != nil {
			return err
		}
		c.values += more
	}
	for j, a := range c.aggregates {
		if a.Distinct {
			continue
		}
		v, rows, ids, err := c.argument(j, chunk, rows, ids)
		if err != nil {
			return err
		}
		if len(rows) == 0 {
			continue
		}
		if a.Own != nil && a.Store == table.InTexts {
			for _, row := range rows {
				c.retainedBytes += len(v.Texts[row])
			}
		}
		if len(c.groups) == 1 && a.AddToOne(&c.groups[0].Parts[j], v, rows) {
			continue
		}
		c.at = eval.Sized(c.at, len(ids))
		for i, id := range ids {
			c.at[i] = &c.groups[id].Parts[j]
		}
		if err := a.AddAll(c.at, v, rows); err != nil {
			return err
		}
	}
	return nil
}

// find returns the selected rows of a chunk, and the group number of each.
func (c *combiner) find(chunk *table.Chunk) (rows, ids []int32, err error) {
	rows = eval.Selection(chunk)
	keys, err := eval.EvaluateAll(c.keys, chunk)
	if err != nil {
		return nil, nil, err
	}
	c.ids = c.index.Find(keys, rows, c.ids[:0])
	c.addGroups()
	return rows, c.ids, nil
}

// argument returns the rows that pass an aggregate's filter, their groups, and the aggregate's argument, which is nil
// for count(*).
func (c *combiner) argument(j int, chunk *table.Chunk, rows, ids []int32) (v *table.Vector, someRows, someIDs []int32, err error) {
	if rows, ids, err = c.filtered(j, chunk, rows, ids); len(rows) > 0 && c.args[j] != nil {
		v, err = c.args[j](chunk, rows)
	}
	return v, rows, ids, err
}

// filtered returns the rows that pass an aggregate's filter, and their groups.
func (c *combiner) filtered(j int, chunk *table.Chunk, rows, ids []int32) (someRows, someIDs []int32, err error) {
	if c.filters[j] == nil {
		return rows, ids, nil
	}
	is, err := c.filters[j](chunk, rows)
	if err != nil {
		return nil, nil, err
	}
	c.filteredRows, c.filteredIDs = eval.Sized(c.filteredRows, len(rows)), eval.Sized(c.filteredIDs, len(rows))
	n := 0
	for i, row := range rows {
		c.filteredRows[n], c.filteredIDs[n] = row, ids[i]
		n += function.Bit(is.Bools[row]) &^ function.Bit(is.Null(int(row)))
	}
	return c.filteredRows[:n], c.filteredIDs[:n], nil
}

// groupsPerAllocation is the number of groups whose partials share one allocation.
const groupsPerAllocation = 128

// addGroups creates the groups that are new in the index.
func (c *combiner) addGroups() {
	n := len(c.aggregates)
	for _, key := range c.index.Keys()[len(c.groups):] {
		piece := len(c.groups) / groupsPerAllocation
		at := len(c.groups) % groupsPerAllocation * n
		if piece == len(c.parts) {
			c.parts = append(c.parts, make([]eval.Partial, groupsPerAllocation*n))
		}
		g := partialGroup{Key: key, Parts: c.parts[piece][at : at+n : at+n]}
		if c.hasDisplayKey {
			g.DisplayKey = string(rowenc.AppendRow(nil, c.types, c.index.Values(), len(c.groups)))
		}
		c.groups = append(c.groups, g)
	}
}

// complete returns the groups, including their distinct values.
func (c *combiner) complete() []partialGroup {
	for _, d := range c.distinct {
		d.moveTo(c.groups)
	}
	return c.groups
}

// reset removes all groups and keeps their memory for reuse.
func (c *combiner) reset() {
	for i := range c.groups {
		clear(c.groups[i].Parts)
	}
	clear(c.groups)
	c.index.Reset()
	c.groups = c.groups[:0]
	c.values = 0
	c.retainedBytes = 0
}

// combinerOutput emits the groups of a combiner as records. A record's row is the length-prefixed DisplayKey, then the
// partials.
type combinerOutput struct {
	recordOutput
	combiner *combiner
	// sliced indicates that the first key is a slice. It moves to the start of the row, so that one task has all slices
	// of a group.
	sliced bool
}

// flush emits and forgets all groups.
func (t *combinerOutput) flush() error {
	groups := t.combiner.complete()
	defer t.combiner.reset()
	for i := range groups {
		g := &groups[i]
		key := g.Key
		if t.sliced {
			_, key = cutSlice(key)
		}
		slice := g.Key[:len(g.Key)-len(key)]
		t.buf = append(t.buf, key...)
		t.ends = append(t.ends, len(t.buf))
		t.buf = rowenc.AppendText(append(t.buf, slice...), strings.TrimPrefix(g.DisplayKey, slice))
		for j := range g.Parts {
			t.buf = g.Parts[j].Append(t.buf)
		}
		if t.ends = append(t.ends, len(t.buf)); len(t.ends) >= 2*eval.RowsPerChunk {
			if err := t.sendRecords(); err != nil {
				return err
			}
		}
	}
	return t.sendRecords()
}

// recordOutput is embedded by operators that emit encoded records. They append each key and row to buf, and its end to
// ends.
type recordOutput struct {
	base.Operator[rowenc.Encoded]
	batch flow.Batch[rowenc.Encoded]
	buf   []byte
	ends  []int
}

// sendRecords emits the collected records.
func (o *recordOutput) sendRecords() error {
	o.batch.Values = rowenc.SplitRecords(o.batch.Values[:0], o.buf, o.ends)
	o.buf = o.buf[:0]
	o.ends = o.ends[:0]
	if len(o.batch.Values) == 0 {
		return nil
	}
	return o.Out.Send(&o.batch)
}
