package database

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// valuesBatch is the number of rows of a VALUES list that are evaluated at once.
const valuesBatch = 1024

// insertedColumns returns the indexes of the columns that an INSERT has values for. width is their number, or -1 if it is unknown.
func insertedColumns(s *parse.Modify, o *metadata.Object, width int) ([]int, error) {
	columns := zset.All(len(o.Columns))
	if s.Columns != nil {
		columns = columns[:0]
		for _, name := range s.Columns {
			switch i := o.Column(name); {
			case i < 0:
				return nil, errorAt(s.Place, "42703", "column %q of relation %q does not exist", name, o.Name)
			case slices.Contains(columns, i):
				return nil, errorAt(s.Place, "42701", "column %q specified more than once", name)
			default:
				columns = append(columns, i)
			}
		}
	}
	switch {
	case width < 0:
		return columns, nil
	case width > len(columns):
		return nil, errorAt(s.Place, syntaxError, "INSERT has more expressions than target columns")
	case width < len(columns) && s.Columns != nil:
		return nil, errorAt(s.Place, syntaxError, "INSERT has more target columns than expressions")
	}
	return columns[:width], nil
}

// withPrefix returns a query that also sees the WITH clause of its statement.
func withPrefix(s *parse.Modify, q *parse.Query) *parse.Query {
	if s.With == nil {
		return q
	}
	return &parse.Query{Place: q.Place, With: s.With, Body: q}
}

// insert runs INSERT.
func (r *resolver) insert(ctx context.Context, o *metadata.Object, s *parse.Modify) (*writer, error) {
	w, err := r.newWriter(ctx, o, s)
	if err != nil {
		return nil, err
	}
	add := func(c *table.Chunk) error { return w.insert(ctx, c) }
	if s.Conflict != nil {
		remember(&r.conn.txn.upserted, o.ID, r.snapshot.epoch)
		u, err := w.newUpsert(ctx, s)
		if err != nil {
			return nil, err
		}
		add = func(c *table.Chunk) error { return u.add(ctx, c) }
	}
	if s.Query != nil {
		return w, w.finish(ctx, r.insertQuery(ctx, o, s, add))
	}
	return w, w.finish(ctx, r.insertValues(ctx, o, s, add))
}

func (w *writer) insert(ctx context.Context, c *table.Chunk) error {
	if err := w.add(ctx, c, 1); err != nil {
		return err
	}
	return w.affected(ctx, c)
}

func (r *resolver) insertQuery(ctx context.Context, o *metadata.Object, s *parse.Modify, add func(*table.Chunk) error) error {
	q := withPrefix(s, s.Query)
	plan, err := r.bind(ctx, q)
	if err != nil {
		return err
	}
	columns, err := insertedColumns(s, o, len(plan.Columns()))
	if err != nil {
		return err
	} else if err := checkNotGenerated(s, o, columns); err != nil {
		return err
	}
	from := &parse.Derived{Place: s.Place, Query: q, Alias: parse.Alias{Name: "inserted"}}
	body := &parse.Select{Place: s.Place, From: []parse.From{from}}
	for _, i := range columns {
		c := &o.Columns[i]
		from.Alias.Columns = append(from.Alias.Columns, c.Name)
		body.Items = append(body.Items, parse.Item{Expr: castTo(&parse.Name{Place: s.Query.Place, Parts: []string{c.Name}}, c.Type.Type)})
	}
	return r.each(ctx, r.querySession(), &parse.Query{Place: s.Place, Body: body}, func(c *table.Chunk) error {
		return r.complete(ctx, o, columns, c, add)
	})
}

// complete passes on a chunk of some columns, with the defaults of the others.
func (r *resolver) complete(ctx context.Context, o *metadata.Object, given []int, c *table.Chunk, add func(*table.Chunk) error) (err error) {
	whole := &table.Chunk{Rows: c.Rows, Columns: make([]table.Vector, len(o.Columns))}
	for i := range o.Columns {
		if at := slices.Index(given, i); at >= 0 {
			whole.Columns[i] = c.Columns[at]
		} else if whole.Columns[i], err = r.defaults(ctx, o, i, c.Rows); err != nil {
			return err
		}
		if v := &whole.Columns[i]; o.Columns[i].Padded {
			v.Texts = slices.Clone(v.Texts)
			for row, text := range v.Texts {
				v.Texts[row] = strings.TrimRight(text, " ")
			}
		}
	}
	return add(whole)
}

// defaults returns n default values of a column.
func (r *resolver) defaults(ctx context.Context, o *metadata.Object, column, n int) (table.Vector, error) {
	switch c := &o.Columns[column]; {
	case c.Identity:
		return r.identityValues(o, column, n)
	case c.Default == "":
		return eval.NullVector(c.Type.Type, n), nil
	default:
		at := parse.Place{}
		program, err := r.compileRow(ctx, &parse.Query{Body: &parse.Select{Items: []parse.Item{{Expr: defaultOf(at, c)}}}}, "DEFAULT")
		if err != nil {
			return table.Vector{}, err
		}
		values, err := program.run(&table.Chunk{Rows: n})
		return values.Columns[0], err
	}
}

func (r *resolver) insertValues(ctx context.Context, o *metadata.Object, s *parse.Modify, add func(*table.Chunk) error) error {
	columns, err := insertedColumns(s, o, len(s.Rows[0]))
	if err != nil {
		return err
	} else if slices.ContainsFunc(s.Rows, func(row []parse.Expr) bool { return len(row) != len(columns) }) {
		return errorAt(s.Place, syntaxError, "VALUES lists must all be the same length")
	} else if err := checkNotGenerated(s, o, columns); err != nil {
		return err
	}
	for rows := range slices.Chunk(s.Rows, valuesBatch) {
		c := &table.Chunk{Rows: len(rows), Columns: make([]table.Vector, len(columns))}
		for i, column := range columns {
			if c.Columns[i], err = r.valuesOf(ctx, o, column, s, rows, i); err != nil {
				return err
			}
		}
		if err := r.complete(ctx, o, columns, c, add); err != nil {
			return err
		} else if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

// valuesOf evaluates the i-th expression of some rows. Literals need no plan, and the other expressions share one.
func (r *resolver) valuesOf(ctx context.Context, o *metadata.Object, column int, s *parse.Modify, rows [][]parse.Expr, i int) (table.Vector, error) {
	t := o.Columns[column].Type.Type
	inUTC := r.conn.settings.value("timezone") == "UTC"
	v := table.NewVector(t.Kind.Store(), len(rows))
	var defaulted, computed []int
	list := &parse.Select{Place: s.Place}
	for row := range rows {
		if e := rows[row][i]; e == nil {
			defaulted = append(defaulted, row)
		} else if !setLiteral(&v, row, len(rows), t, e, inUTC) {
			computed = append(computed, row)
			list.Items = append(list.Items, parse.Item{Expr: castTo(e, t)})
		}
	}
	set := func(row int, from *table.Vector, at int) {
		if from.Null(at) {
			v.SetNull(row, len(rows))
		} else {
			function.Copy(t.Kind.Store(), &v, row, from, at)
		}
	}
	if defaulted != nil {
		defaults, err := r.defaults(ctx, o, column, len(defaulted))
		if err != nil {
			return v, err
		}
		for at, row := range defaulted {
			set(row, &defaults, at)
		}
	}
	if computed == nil {
		return v, nil
	}
	results := 0
	err := r.each(ctx, r.querySession(), &parse.Query{Place: s.Place, With: s.With, Body: list}, func(c *table.Chunk) error {
		for at, row := range computed {
			set(row, &c.Columns[at], 0)
		}
		results += c.Rows
		return nil
	})
	if err == nil && results != 1 {
		err = errorAt(s.Place, "0A000", "set-returning functions are not allowed in VALUES").Instead("use INSERT … SELECT")
	}
	return v, err
}

// setLiteral stores an expression if it is a literal of the type. The binder handles the others, and reports the errors.
func setLiteral(v *table.Vector, row, rows int, t table.Type, e parse.Expr, inUTC bool) bool {
	sign := ""
	isNumber := t.Kind >= table.Int16 && t.Kind <= table.Decimal
	switch x := e.(type) {
	case *parse.Unary:
		if _, ok := x.X.(*parse.Number); ok && x.Op == "-" {
			sign = "-"
			e = x.X
		}
	case *parse.Cast: // as of a parameter
		if _, isString := x.X.(*parse.String); isString && !x.Try && x.Type.Args == nil && x.Type.Name == t.Kind.String() {
			e = x.X
		}
	}
	switch x := e.(type) {
	case *parse.Null:
		v.SetNull(row, rows)
		return true
	case *parse.Bool:
		if t.Kind == table.Bool {
			v.Bools[row] = x.True
		}
		return t.Kind == table.Bool
	case *parse.Number:
		return isNumber && v.SetText(t, row, sign+x.Text) == nil
	case *parse.String:
		simple := t.Kind != table.JSON && t.Kind != table.Array && (t.Kind != table.Instant || inUTC || function.HasZone(x.Text))
		simple = simple && (t.Kind != table.Date || len(x.Text) <= len("2006-01-02")) // A time of 24:00 must not advance the day.
		return simple && v.SetText(t, row, x.Text) == nil
	}
	return false
}

// insertExternal runs the job of an INSERT into a table with a connector. o is nil for a name that the catalog lacks, such as a stream's.
func (r *resolver) insertExternal(ctx context.Context, s *parse.Modify, o *metadata.Object) (*Result, error) {
	// No relation has this name.
	n := r.querySession()
	name := []string{"@0/1", s.Target.Name[len(s.Target.Name)-1]}
	if o == nil {
		var err error
		if o, err = r.discover(ctx, s.Target.Place, s.Target.Name); err != nil {
			return nil, inPhase(err, bindError)
		} else if o == nil {
			return nil, errorAt(s.Target.Place, "42P01", "relation %q does not exist", strings.Join(s.Target.Name, "."))
		}
	}
	if s.Conflict != nil || s.Returning != nil || slices.ContainsFunc(s.Rows, func(row []parse.Expr) bool { return len(row) == 0 || slices.Contains(row, nil) }) {
		return nil, errorAt(s.Place, "0A000", "an INSERT into a table with a connector cannot have DEFAULT, ON CONFLICT or RETURNING")
	} else if err := r.conn.checkAutocommit("INSERT into a table with a connector"); err != nil {
		return nil, err
	} else if err := r.define(ctx, n, o, name); err != nil {
		return nil, jobError(err)
	}
	q := s.Query
	if q == nil {
		q = &parse.Query{Place: s.Place, Body: &parse.Values{Place: s.Place, Rows: s.Rows}}
	}
	written, err := n.Insert(ctx, &parse.Insert{Place: s.Place, Table: name, Columns: s.Columns, Query: withPrefix(s, q)})
	return &Result{Tag: fmt.Sprint("INSERT 0 ", written)}, inPhase(err, bindError)
}

// copyStream runs COPY … TO STDOUT, or prepares COPY … FROM STDIN.
func (c *Conn) copyStream(ctx context.Context, s *parse.CopyStream) (result *Result, err error) {
	options := map[string]string{}
	target := &parse.Table{Place: s.Place, Name: s.Table}
	for _, o := range s.Options {
		options[o.Key] = o.Value
	}
	if !s.In {
		q := s.Query
		if q == nil {
			q = parse.SelectColumns(target, s.Columns)
		}
		if result, err = c.execute(ctx, q); err == nil {
			result.Tag = "COPY"
			result.Copy = options
		}
		return result, err
	}
	if err := c.checkWritable(); err != nil {
		return nil, err
	}
	insert := &parse.Modify{Place: s.Place, Verb: "insert", Target: target, Columns: s.Columns}
	result = &Result{Tag: "COPY", Counted: true, Copy: options}
	find := func(r *resolver) (*metadata.Object, error) { return r.target(insert) }
	return result, c.withLock(ctx, insertLock, find, func(_ *resolver, o *metadata.Object) error {
		columns, err := insertedColumns(insert, o, -1)
		for _, i := range columns {
			result.Columns = append(result.Columns, o.TableColumns()[i])
		}
		result.Load = func(ctx context.Context, next func() (*table.Chunk, error)) error {
			return c.withResolver(ctx, func(r *resolver) error { return r.load(ctx, o, columns, next) })
		}
		return err
	})
}

// load inserts chunks of some columns.
func (r *resolver) load(ctx context.Context, o *metadata.Object, columns []int, next func() (*table.Chunk, error)) error {
	w, err := r.newWriter(ctx, o, &parse.Modify{})
	if err != nil {
		return err
	}
	for {
		c, err := next()
		if c != nil && err == nil {
			err = r.complete(ctx, o, columns, c, func(c *table.Chunk) error { return w.insert(ctx, c) })
		}
		if c == nil || err != nil {
			return w.finish(ctx, err)
		}
	}
}
