package database

import (
	"context"
	"slices"
	"strconv"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/table"
)

// comparedDigits is the number of significant digits in which two floats must agree. A sum depends on the order of its terms.
const comparedDigits = 9

// storedView returns the committed materialized view with a name, and a resolver that sees nothing of the transaction.
func (r *resolver) storedView(at parse.Place, name []string) (*metadata.Object, *resolver, error) {
	o, err := r.find(at, name, metadata.MaterializedView)
	if err != nil {
		return nil, nil, err
	} else if o = r.snapshot.catalog.Get(o.ID); o == nil || !o.Current() {
		return nil, nil, errorAt(at, "55000", "materialized view %s is being backfilled", parse.QuoteName(name...)).Instead("wait until its CREATE has returned")
	}
	return o, &resolver{d: r.d, snapshot: r.snapshot, catalog: r.snapshot.catalog}, nil
}

// verify returns the rows that a batch query has and the view lacks, with a positive diff, and the others with a negative one.
func (r *resolver) verify(ctx context.Context, s *parse.Verify) (*Result, error) {
	o, committed, err := r.storedView(s.Place, s.Name)
	if err == nil {
		err = failureOf(committed.catalog, o)
	}
	if err != nil {
		return nil, err
	} else if o.FailingRow.Message != "" {
		return nil, Errorf(o.FailingRow.SQLState, "%s cannot be verified, because its query fails for the rows that it skips: %s",
			committed.catalog.Describe(o), o.FailingRow.Message).WithHint("compare it with a query that excludes those rows")
	}
	plan, err := committed.planOf(ctx, &o.Version)
	if err != nil {
		return nil, err
	}
	n, q, err := committed.storedQuery(&o.Version)
	if err != nil {
		return nil, err
	}
	n.Parallelism = r.conn.settings.parallelism
	result, err := committed.difference(ctx, n, q, o, r.comparable(o, plan))
	if err != nil {
		return nil, jobError(err)
	}
	result.Tag = "VERIFY"
	return result, nil
}

// preview returns the changes that a replacement would send to the dependents of a view.
func (r *resolver) preview(ctx context.Context, s *parse.Preview) (*Result, error) {
	o, _, err := r.storedView(s.Place, s.View.Name)
	if err != nil {
		return nil, err
	}
	d, plan, err := r.planView(ctx, s.View.CreateView)
	if err != nil {
		return nil, inPhase(err, bindError)
	} else if err := checkReplacement(r.catalog, o, &d.version, false); err != nil {
		return nil, err
	} else if !d.version.Extends(o.Columns) {
		return nil, errorAt(s.View.Place, "42P16", "the columns differ from those of %s, so every row would change", r.catalog.Describe(o)).
			Instead("run the query itself to see the new rows")
	}
	r.previewing = true
	result, err := r.difference(ctx, r.querySession(), namedQuery(s.View.CreateView), o, r.comparable(&metadata.Object{Version: d.version}, plan))
	if err == nil {
		result.Tag = "PREVIEW"
	}
	return result, err
}

// comparable tells the client in which ways a view may rightly differ from its batch query. It returns a test for the rows of that query
// which the view can have by now, or nil for all.
func (r *resolver) comparable(view *metadata.Object, plan *physical.Plan) func(c *table.Chunk, row int) bool {
	has := func(kind physical.Kind) bool {
		return slices.ContainsFunc(plan.Operators, func(o *physical.Operator) bool { return o.Kind == kind })
	}
	reasons := r.divergences(&view.Version, plan)
	if has(physical.TemporalFilter) {
		reasons = append(reasons, "the view depends on processing time")
	}
	if has(physical.TopN) {
		reasons = append(reasons, "a ranking may choose any of the rows that tie")
	}
	for _, reason := range reasons {
		r.conn.notify("NOTICE", "00000", "rows may differ, because %s", reason)
	}
	watermark := flow.MaxTime
	for _, id := range view.Inputs {
		if input := r.catalog.Get(id); input != nil && input.EventTime != "" {
			watermark = min(watermark, r.snapshot.stats.of(id).Watermark)
		}
	}
	bounds := plan.Sinks()[0].Watermarks
	if !has(physical.WindowAggregate) || len(bounds) == 0 {
		return nil
	}
	return func(c *table.Chunk, row int) bool { // It omits the windows that are still open.
		return !slices.ContainsFunc(bounds, func(w physical.Watermark) bool {
			v := &c.Columns[w.Column]
			return !v.Null(row) && flow.Time(v.Integers[row]+w.Delay) > watermark
		})
	}
}

// difference returns the rows of a query minus the stored rows of a view. keep, unless nil, selects the rows to compare.
func (r *resolver) difference(ctx context.Context, n *session.Session, q *parse.Query, view *metadata.Object, keep func(*table.Chunk, int) bool) (*Result, error) {
	columns, rows, err := r.query(ctx, n, q)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	l := &zset.Layout{Types: logical.ColumnTypes(columns), Key: view.Key, Unique: view.Unique}
	buffer := zset.NewBuffer(l, r.d.dir)
	defer buffer.Close()
	add := func(c *table.Chunk, weight int64) (err error) {
		c = canonical(c, l.Types)
		for row := 0; row < c.Rows && err == nil; row++ {
			if keep == nil || keep(c, row) {
				err = buffer.AddRow(ctx, c, row, weight)
			}
		}
		return err
	}
	if err := drain(ctx, rows, func(c *table.Chunk) error { return add(c, 1) }); err != nil {
		return nil, err
	}
	t := &storedTable{snapshot: r.snapshot, catalog: r.catalog, object: view}
	a := t.plan(nil, nil)
	a.layout = &zset.Layout{Types: l.Types, Unique: view.Unique, Append: view.InBlocks} // The columns that the query adds are NULL.
	stored := &directRows{scanner: t.newScanner(&a, a.ranges, zset.All(len(columns)), false), width: len(columns), limit: -1, batch: 1024}
	defer stored.Close()
	if err := drain(ctx, stored, func(c *table.Chunk) error { return add(c, -1) }); err != nil {
		return nil, err
	}
	changes, err := buffer.Seal(ctx)
	return &Result{Counted: true, Columns: withDiff(columns), Rows: newChangeRows(changes, l.Types, true)}, err
}

// canonical returns a chunk in which values that are to be taken as equal have the same encoding.
func canonical(c *table.Chunk, types []table.Type) *table.Chunk {
	out := &table.Chunk{Rows: c.Rows, Columns: slices.Clone(c.Columns)}
	for i, t := range types {
		switch v := &out.Columns[i]; {
		case t.Kind.Store() == table.InFloats:
			v.Floats = slices.Clone(v.Floats[:c.Rows])
			digits := map[bool]int{true: 5, false: comparedDigits}[t.Kind == table.Float32]
			for row, f := range v.Floats {
				v.Floats[row], _ = strconv.ParseFloat(strconv.FormatFloat(f+0, 'g', digits, 64), 64) // It parses what it has formatted.
			}
		case t.Kind == table.Decimal && t.Digits == 0:
			v.Numbers = slices.Clone(v.Numbers[:c.Rows])
			for row := range v.Numbers {
				if !v.Null(row) {
					v.Numbers[row] = v.Numbers[row].Plain()
				}
			}
		}
	}
	return out
}

// changeRows are the entries of some changes, which they own.
type changeRows struct {
	changes *zset.Changes
	block   int
	rows    *zset.Decoder
	// weighted puts the weight before each row.
	weighted bool
}

func newChangeRows(c *zset.Changes, types []table.Type, weighted bool) *changeRows {
	return &changeRows{changes: c, rows: zset.NewDecoder(types, zset.All(len(types))), weighted: weighted}
}

func (r *changeRows) Next(context.Context) (*table.Chunk, error) {
	block, err := r.changes.Block(r.block)
	r.block++
	if block == "" || err != nil {
		return nil, err
	}
	var weights table.Vector
	for block != "" {
		var e zset.Entry
		e, block = zset.Cut(block)
		r.rows.Add(e.Row, false)
		weights.Integers = append(weights.Integers, e.Weight)
	}
	c := r.rows.Take()
	if r.weighted {
		c.Columns = append([]table.Vector{weights}, c.Columns...)
	}
	return c, nil
}

func (r *changeRows) Close() {
	r.changes.Close()
	r.changes = nil
}
