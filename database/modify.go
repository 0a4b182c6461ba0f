package database

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

var errLockTimeout = Errorf("55P03", "canceling statement due to lock timeout")

// modify runs INSERT, UPDATE or DELETE.
func (c *Conn) modify(ctx context.Context, s *parse.Modify) (result *Result, _ error) {
	if err := c.checkWritable(); err != nil {
		return nil, err
	}
	mode := updateLock
	if s.Verb == "insert" && s.Conflict == nil {
		mode = insertLock
	}
	err := c.withLock(ctx, mode, func(r *resolver) (*metadata.Object, error) {
		if o := r.lookup(s.Target.Name); s.Verb == "insert" && (o == nil || o.Kind == metadata.External) {
			return o, nil
		}
		return r.target(s)
	}, func(r *resolver, o *metadata.Object) (err error) {
		if o == nil || o.Kind == metadata.External {
			result, err = r.insertExternal(ctx, s, o)
		} else {
			result, err = r.modify(ctx, o, s)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return result, nil
}

// withLock calls f with the object that find returns. If that is a table, the snapshot is from after its lock was granted.
func (c *Conn) withLock(ctx context.Context, mode lockMode, find func(*resolver) (*metadata.Object, error), f func(*resolver, *metadata.Object) error) error {
	for {
		var wanted metadata.ID
		err := c.withResolver(ctx, func(r *resolver) error {
			o, err := find(r)
			if err != nil {
				return err
			} else if o != nil && o.Kind == metadata.Table && c.txn.locked[o.ID] < mode {
				wanted = o.ID
				return nil
			}
			return f(r, o)
		})
		if err != nil || wanted == 0 {
			return err
		} else if err := c.lock(ctx, wanted, mode); err != nil {
			return err
		}
	}
}

func (c *Conn) truncate(ctx context.Context, s *parse.Truncate) error {
	if err := c.checkWritable(); err != nil {
		return err
	}
	for _, name := range s.Tables {
		m := &parse.Modify{Place: s.Place, Verb: "delete", Target: &parse.Table{Place: s.Place, Name: name}}
		mode := map[bool]lockMode{false: updateLock, true: exclusiveLock}[s.Restart]
		err := c.withLock(ctx, mode, func(r *resolver) (*metadata.Object, error) { return r.target(m) }, func(r *resolver, o *metadata.Object) error {
			if _, err := r.modify(ctx, o, m); err != nil || !s.Restart || !slices.ContainsFunc(o.Columns, isIdentity) {
				return err
			}
			return r.restartIdentity(o.ID, 1)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *Conn) lock(ctx context.Context, table metadata.ID, mode lockMode) error {
	if timeout := c.settings.lockTimeout; timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, errLockTimeout)
		defer cancel()
	}
	return c.txn.lock(ctx, table, mode)
}

// target returns the table that a statement changes.
func (r *resolver) target(s *parse.Modify) (*metadata.Object, error) {
	o, err := r.find(s.Target.Place, s.Target.Name)
	if err == nil && o.Kind != metadata.Table {
		return nil, errorAt(s.Target.Place, "42809", "cannot change %s", r.catalog.Describe(o)).Instead("change a table without a connector")
	} else if err == nil {
		err = checkAppends(o, s)
	}
	return o, err
}

func (r *resolver) modify(ctx context.Context, o *metadata.Object, s *parse.Modify) (*Result, error) {
	run, tag := r.change, strings.ToUpper(s.Verb)
	if s.Verb == "insert" {
		run = r.insert
		tag = "INSERT 0"
	}
	w, err := run(ctx, o, s)
	if err != nil {
		return nil, err
	} else if w.returning == nil {
		return &Result{Tag: fmt.Sprint(tag, " ", w.count)}, nil
	}
	returned, err := w.returned.Seal(ctx)
	return &Result{Tag: tag, Counted: true, Columns: w.returning.columns, Rows: newChangeRows(returned, logical.ColumnTypes(w.returning.columns), false)}, err
}

// aliasOf returns the name by which a statement refers to its table.
func aliasOf(s *parse.Modify) string {
	return cmp.Or(s.Target.Alias.Name, s.Target.Name[len(s.Target.Name)-1])
}

// columnsIn returns references to all columns of a table.
func columnsIn(at parse.Place, alias string, o *metadata.Object) []parse.Item {
	items := make([]parse.Item, len(o.Columns))
	for i, c := range o.Columns {
		items[i].Expr = &parse.Name{Place: at, Parts: []string{alias, c.Name}}
	}
	return items
}

// defaultOf returns the default of a column, which is NULL for an identity column.
func defaultOf(at parse.Place, c *metadata.Column) parse.Expr {
	return castTo(parse.Template(cmp.Or(c.Default, "null"), at), c.Type.Type)
}

// assigned returns the new values of all columns after SET, and the identity columns that get their next value.
func assigned(s *parse.Modify, o *metadata.Object, set []parse.Item) (items []parse.Item, generated []int, _ error) {
	items = columnsIn(s.Place, aliasOf(s), o)
	for i, assignment := range set {
		at, column := s.Place, o.Column(assignment.Name)
		if assignment.Expr != nil {
			at = assignment.At()
		}
		switch {
		case column < 0:
			return nil, nil, errorAt(at, "42703", "column %q of relation %q does not exist", assignment.Name, o.Name)
		case slices.ContainsFunc(set[:i], func(other parse.Item) bool { return other.Name == assignment.Name }):
			return nil, nil, errorAt(at, syntaxError, "multiple assignments to same column %q", assignment.Name)
		case assignment.Expr != nil && o.Columns[column].Always:
			return nil, nil, errorAt(at, "428C9", "column %q is GENERATED ALWAYS, so it can only be updated to DEFAULT", assignment.Name)
		case assignment.Expr != nil:
			items[column].Expr = castTo(assignment.Expr, o.Columns[column].Type.Type)
		default:
			items[column].Expr = defaultOf(at, &o.Columns[column])
			if o.Columns[column].Identity {
				generated = append(generated, column)
			}
		}
		if o.Columns[column].Padded {
			items[column].Expr = &parse.Cast{Place: at, X: items[column].Expr, Type: &parse.Type{Place: at, Name: "bpchar"}}
		}
	}
	return items, generated, nil
}

// changeQuery returns the query of the rows that UPDATE or DELETE finds. For UPDATE, each is followed by its new values.
func changeQuery(s *parse.Modify, o *metadata.Object) (q *parse.Query, generated []int, _ error) {
	body := &parse.Select{Place: s.Place, Items: columnsIn(s.Place, aliasOf(s), o), From: append([]parse.From{s.Target}, s.From...), Where: s.Where}
	if s.Verb == "update" {
		items, identity, err := assigned(s, o, s.Set)
		body.Items = append(body.Items, items...)
		generated = identity
		if err != nil {
			return nil, nil, err
		}
	} else if s.From != nil {
		matches := &parse.Select{Place: s.Place, Items: []parse.Item{{Expr: &parse.Null{Place: s.Place}}}, From: s.From, Where: s.Where}
		body.From = body.From[:1]
		body.Where = &parse.Exists{Place: s.Place, Query: &parse.Query{Place: s.Place, Body: matches}}
	}
	if slices.ContainsFunc(s.With, func(w parse.With) bool { return len(s.Target.Name) == 1 && w.Name == s.Target.Name[0] }) {
		return nil, nil, errorAt(s.Target.Place, "42712", "a WITH query has the name of the table that is changed").Instead("rename it")
	}
	return &parse.Query{Place: s.Place, With: s.With, Body: body}, generated, nil
}

// change runs UPDATE or DELETE.
func (r *resolver) change(ctx context.Context, o *metadata.Object, s *parse.Modify) (*writer, error) {
	q, generated, err := changeQuery(s, o)
	if err != nil {
		return nil, err
	}
	w, err := r.newWriter(ctx, o, s)
	if err != nil {
		return nil, err
	}
	width := len(o.Columns)
	matched := map[string]bool{}
	return w, w.finish(ctx, r.each(ctx, r.querySession(), q, func(c *table.Chunk) (err error) {
		if s.Verb == "update" && s.From != nil {
			if c, err = w.firstMatches(c, matched); err != nil {
				return err
			}
		}
		row := &table.Chunk{Rows: c.Rows, Columns: c.Columns[:width]}
		if err := w.add(ctx, row, -1); err != nil {
			return err
		}
		if s.Verb == "update" {
			row.Columns = slices.Clone(c.Columns[width:])
			for _, column := range generated {
				if row.Columns[column], err = r.identityValues(o, column, c.Rows); err != nil {
					return err
				}
			}
			if err := w.add(ctx, row, 1); err != nil {
				return err
			}
		}
		return w.affected(ctx, row)
	}))
}

// firstMatches keeps one result of a join for each copy of a row of the table. matched has the rows that were seen before.
func (w *writer) firstMatches(c *table.Chunk, matched map[string]bool) (*table.Chunk, error) {
	txn, get, key := w.r.conn.txn, w.r.snapshot.reader(), keyOf(rowKeys, w.table.Storage)
	var rows []int32
	for row := range c.Rows {
		key = w.layout.AppendKey(key[:prefixLength], c, row)
		if !w.layout.Unique {
			key = w.layout.AppendRow(key, c, row)
		}
		if matched[string(key)] {
			continue
		}
		matched[string(key)] = true
		_, copies, err := txn.writes[w.table.ID].current(w.layout, get, key)
		if err != nil {
			return nil, err
		}
		rows = append(rows, slices.Repeat([]int32{int32(row)}, int(copies))...)
	}
	return pick(c, rows, len(c.Columns)), txn.reserve(int64(len(matched) * (len(key) + entryOverhead/2)))
}

// queriesOfModification is [resolver.queriesOf] for INSERT, UPDATE and DELETE.
func (r *resolver) queriesOfModification(s *parse.Modify, found func(parse.Place, table.Type)) (queries []*parse.Query, _ error) {
	o, err := r.find(s.Target.Place, s.Target.Name)
	if err != nil {
		return nil, err
	} else if s.Returning != nil {
		queries = append(queries, returningQuery(s))
	}
	if s.Verb != "insert" {
		q, _, err := changeQuery(s, o)
		return append(queries, q), err
	}
	columns, err := insertedColumns(s, o, -1)
	if err != nil {
		return nil, err
	}
	rows := s.Rows
	computed := &parse.Select{Place: s.Place}
	if s.Query != nil {
		queries = append(queries, withPrefix(s, s.Query))
		if body, ok := s.Query.Body.(*parse.Select); ok {
			rows = make([][]parse.Expr, 1)
			for _, item := range body.Items {
				rows[0] = append(rows[0], item.Expr)
			}
		}
	}
	for _, row := range rows {
		for i, e := range row[:min(len(row), len(columns))] {
			if _, isNull := e.(*parse.Null); isNull {
				found(e.At(), o.Columns[columns[i]].Type.Type)
			} else if e != nil && s.Query == nil {
				computed.Items = append(computed.Items, parse.Item{Expr: castTo(e, o.Columns[columns[i]].Type.Type)})
			}
		}
	}
	if computed.Items != nil {
		queries = append(queries, &parse.Query{Place: s.Place, With: s.With, Body: computed})
	}
	if s.Conflict != nil && s.Conflict.Set != nil {
		q, _, err := conflictQuery(s, o)
		return append(queries, q), err
	}
	return queries, nil
}
