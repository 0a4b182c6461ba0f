package database

import (
	"context"
	"slices"
	"strings"

	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/table"
)

// A plan that only filters, projects and sorts one stored relation runs on the goroutine of its connection. A job would cost twenty
// times as much as a point lookup.

// directSortBytes is the size of the rows that are sorted without a job.
const directSortBytes = 4 << 20

// directRows are the rows of such a plan.
type directRows struct {
	// Either scanner is set, or values has the input.
	scanner *scanner
	values  chunkRows
	steps   []eval.ChunkFunc
	width   int
	// skip and limit are the rows that OFFSET and LIMIT have left. A negative limit is none.
	skip, limit int64
	// batch is the size of the next chunk to scan.
	batch int
}

// directPlan is a plan without joins, aggregates and the like.
type directPlan struct {
	input logical.Node // a scan of a stored table, or a VALUES list
	// steps are filters and projections, from the input upwards.
	steps []logical.Node
	sort  *logical.Sort
	width int
}

// asDirect returns nil if a plan needs a job.
func asDirect(p *physical.Plan) *directPlan {
	sink := p.Operators[len(p.Operators)-1]
	d := &directPlan{width: len(sink.Columns())}
	o := sink.Inputs[0].From
	if d.sort, _ = o.Node.(*logical.Sort); d.sort != nil {
		o = o.Inputs[0].From
	}
	for ; o.Kind == physical.Filter || o.Kind == physical.Project; o = o.Inputs[0].From {
		d.steps = append(d.steps, o.Node)
	}
	slices.Reverse(d.steps)
	if scan, ok := o.Node.(*logical.Scan); ok {
		if t, stored := scan.Table.(*storedTable); !stored || t.history != nil || t.rewinds() {
			return nil
		}
	} else if o.Kind != physical.Values {
		return nil
	}
	d.input = o.Node
	if slices.ContainsFunc(p.Operators, func(o *physical.Operator) bool { return o.Kind == physical.HashBuild }) {
		return nil
	}
	return d
}

// order returns the ORDER BY in terms of the scanned relation, or nil if it has expressions.
func (d *directPlan) order(scan *logical.Scan) (keys []orderKey) {
	if d.sort == nil {
		return nil
	}
	for _, k := range d.sort.Keys {
		column := k.Column
		for _, step := range slices.Backward(d.steps) {
			if p, ok := step.(*logical.Project); ok {
				c, ok := p.Items[column].Expr.(*logical.Column)
				if !ok {
					return nil
				}
				column = c.Index
			}
		}
		keys = append(keys, orderKey{scan.Projection[column], k.Descending, k.NullsFirst})
	}
	return keys
}

func compileSteps(nodes []logical.Node) ([]eval.ChunkFunc, error) {
	steps := make([]eval.ChunkFunc, len(nodes))
	for i, node := range nodes {
		var err error
		switch n := node.(type) {
		case *logical.Project:
			steps[i], err = eval.CompileProjection(n.Items)
		case *logical.Filter:
			var p eval.Predicate
			p, err = eval.CompilePredicate(n.Predicate)
			steps[i] = eval.Filter(p)
		}
		if err != nil {
			return nil, err
		}
	}
	return steps, nil
}

// runDirectly returns nil rows if the plan needs a job.
func runDirectly(ctx context.Context, p *physical.Plan) (_ Rows, err error) {
	d := asDirect(p)
	if d == nil {
		return nil, nil
	}
	rows := &directRows{width: d.width, limit: -1, batch: eval.RowsPerChunk}
	if rows.steps, err = compileSteps(d.steps); err != nil {
		return nil, err
	}
	sorted := d.sort == nil || len(d.sort.Keys) == 0
	switch n := d.input.(type) {
	case *logical.Values:
		values, err := exec.EvaluateValues(n)
		rows.values.chunks = []*table.Chunk{&values}
		if err != nil {
			return nil, err
		}
	case *logical.Scan:
		t := n.Table.(*storedTable)
		predicates := make([]table.Predicate, len(n.Predicates))
		for i := range predicates {
			predicates[i] = n.Predicates[i].Describe()
		}
		a := t.plan(predicates, d.order(n))
		if sorted = sorted || a.ordered; !sorted && !a.restricted() && t.Statistics().Bytes > directSortBytes {
			return nil, nil
		}
		rows.scanner = t.newScanner(&a, a.ranges, n.Projection, true)
	}
	if !sorted {
		defer rows.Close()
		return rows.sorted(ctx, d.sort)
	}
	if d.sort != nil {
		rows.skip, rows.limit = d.sort.Offset, d.sort.Limit
		if rows.limit >= 0 {
			rows.batch = int(min(rows.skip+rows.limit+1, eval.RowsPerChunk))
		}
	}
	return rows, nil
}

// sorted returns the rows in an order, or nil if they are too many.
func (r *directRows) sorted(ctx context.Context, by *logical.Sort) (Rows, error) {
	l := &zset.Layout{Types: logical.ColumnTypes(by.Input.Columns())}
	keys := make([]sortkey.Column, len(by.Keys))
	for i, k := range by.Keys {
		keys[i] = sortkey.Column{Index: k.Column, Type: l.Types[k.Column], Descending: k.Descending, NullsFirst: k.NullsFirst}
	}
	var entries []zset.Entry
	var entry []byte
	r.width = len(l.Types)
	for size := 0; ; {
		c, err := r.Next(ctx)
		if err != nil || size > directSortBytes {
			return nil, err
		} else if c == nil {
			break
		}
		for row := range c.Rows {
			entry = sortkey.Append(entry[:0], keys, c, row)
			key := len(entry)
			entry = l.AppendRow(entry, c, row)
			text := string(entry)
			entries = append(entries, zset.Entry{Key: text[:key], Row: text[key:]})
			size = size + len(text) + 48
		}
	}
	slices.SortStableFunc(entries, func(a, b zset.Entry) int { return strings.Compare(a.Key, b.Key) })
	entries = entries[min(by.Offset, int64(len(entries))):]
	if by.Limit >= 0 {
		entries = entries[:min(by.Limit, int64(len(entries)))]
	}
	rows := &chunkRows{}
	decoder := zset.NewDecoder(l.Types, zset.All(by.Visible))
	for some := range slices.Chunk(entries, eval.RowsPerChunk) {
		for _, e := range some {
			decoder.Add(e.Row, false)
		}
		rows.chunks = append(rows.chunks, decoder.Take())
	}
	return rows, nil
}

func (r *directRows) Next(ctx context.Context) (c *table.Chunk, err error) {
	for r.limit != 0 {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		} else if r.scanner != nil {
			c, err = r.scanner.next(ctx, r.batch)
			r.batch = min(2*r.batch, eval.RowsPerChunk)
		} else {
			c, err = r.values.Next(ctx)
		}
		if c == nil || err != nil {
			return nil, err
		}
		for i := 0; i < len(r.steps) && c.Len() > 0; i++ {
			if *c, err = r.steps[i](c); err != nil {
				return nil, err
			}
		}
		from, to := min(r.skip, int64(c.Len())), int64(c.Len())
		r.skip -= from
		if r.limit > 0 {
			to = min(to, from+r.limit)
			r.limit -= to - from
		}
		switch {
		case from == to:
		case to-from == int64(c.Rows):
			return &table.Chunk{Rows: c.Rows, Columns: c.Columns[:r.width]}, nil
		default:
			return pick(c, eval.Selection(c)[from:to], r.width), nil
		}
	}
	return nil, nil
}

func (r *directRows) Close() {
	r.limit = 0
	if r.scanner != nil {
		r.scanner.close()
	}
}
