package database

import (
	"context"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirflow/weir/sql/internal/function"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/metadata"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/sql/internal/zset"
	"github.com/weirflow/weir/table"
)

// lookupPlan is the plan of a prepared statement that selects columns of one relation, and compares each column of its unique key with
// a parameter. Planning such a statement would take longer than running it.
type lookupPlan struct {
	// The plan holds while these stay the same.
	catalog  *metadata.Catalog
	settings *settings
	// object is nil if the statement is not a lookup.
	object *metadata.Object
	layout *zset.Layout
	// parameters has the index of the argument for each column of the key.
	parameters []int
	columns    []table.Column
	rows       *zset.Decoder

	key   []byte
	value table.Vector
}

// runLookup returns nil if the statement must be planned.
func (c *Conn) runLookup(ctx context.Context, s *Statement, args []Argument) (*Result, error) {
	q, isQuery := s.command.(*parse.Query)
	if t := c.txn; !isQuery || s.references == nil || len(args) != len(s.types) || len(t.writes)+len(t.edits) > 0 || t.isolation == serializable ||
		c.d.retrying.Load() > 0 {
		return nil, nil
	}
	snapshot, catalog, err := c.txn.snapshot()
	if err != nil {
		return nil, err
	}
	defer snapshot.release()
	if s.lookup == nil || s.lookup.catalog != catalog || s.lookup.settings != c.settings {
		s.lookup = (&resolver{d: c.d, snapshot: snapshot, catalog: catalog, conn: c, ctx: ctx}).planLookup(ctx, s, q)
	}
	p := s.lookup
	if p.object == nil || !p.setKey(args) {
		return nil, nil
	}
	rows := &chunkRows{}
	switch row, closer, err := snapshot.data.Get(p.key); {
	case err == nil:
		p.rows.Add(string(row), false)
		rows.chunks = []*table.Chunk{p.rows.Take()}
		if err := closer.Close(); err != nil {
			return nil, err
		}
	case !errors.Is(err, pebble.ErrNotFound):
		return nil, err
	}
	return &Result{Tag: "SELECT", Counted: true, Columns: p.columns, Rows: rows}, nil
}

// setKey reports false for arguments that need the rules of a comparison, or an error message.
func (p *lookupPlan) setKey(args []Argument) bool {
	p.key = p.key[:prefixLength]
	for i, column := range p.layout.Key {
		t, arg := p.layout.Types[column], &args[p.parameters[i]]
		if arg.Null || t.Kind == table.Instant && !function.HasZone(arg.Text) || p.value.SetText(t, 0, arg.Text) != nil {
			return false
		}
		p.key = zset.AppendKeyPart(p.key, t, &p.value, 0)
	}
	return true
}

func (r *resolver) planLookup(ctx context.Context, s *Statement, q *parse.Query) *lookupPlan {
	p := &lookupPlan{catalog: r.catalog, settings: r.conn.settings}
	body, ok := q.Body.(*parse.Select)
	if !ok || len(body.From) != 1 || body.Where == nil {
		return p
	}
	from, ok := body.From[0].(*parse.Table)
	// Printing is the simplest way to see that there is no other clause.
	if !ok || parse.Print(q) != parse.Print(&parse.Query{Body: &parse.Select{Items: body.Items, Where: body.Where,
		From: []parse.From{&parse.Table{Name: from.Name, Alias: parse.Alias{Name: from.Alias.Name}}}}}) {
		return p
	}
	command, err := s.with(s.types, nil)
	if err != nil {
		return p
	}
	bound, err := r.bind(ctx, command.(*parse.Query)) // Without a plan, the statement reports the error.
	if err != nil {
		return p
	}
	o, selected := selectedColumns(bound)
	if o == nil || !o.Unique {
		return p
	}
	p.layout, p.parameters = layoutOf(o, &o.Version), slices.Repeat([]int{-1}, len(o.Key))
	if !p.matchKey(s, o, body.Where) || slices.Contains(p.parameters, -1) {
		return p
	}
	p.object, p.columns, p.rows, p.key = o, bound.Columns(), zset.NewDecoder(p.layout.Types, selected), keyOf(rowKeys, o.Storage)
	p.value = table.Vector{Bools: make([]bool, 1), Integers: make([]int64, 1), Texts: make([]string, 1)}
	return p
}

// matchKey records the parameter of each column of the key, and reports whether a condition consists of nothing else.
func (p *lookupPlan) matchKey(s *Statement, o *metadata.Object, condition parse.Expr) bool {
	b, ok := condition.(*parse.Binary)
	if ok && b.Op == "and" {
		return p.matchKey(s, o, b.Left) && p.matchKey(s, o, b.Right)
	} else if !ok || b.Op != "=" {
		return false
	}
	name, isName := b.Left.(*parse.Name)
	_, isNull := b.Right.(*parse.Null)
	reference := slices.IndexFunc(s.references, func(p parse.Parameter) bool { return p.Place == b.Right.At() })
	if !isName || !isNull || reference < 0 {
		return false
	}
	i, parameter := slices.Index(o.Key, o.Column(name.Parts[len(name.Parts)-1])), s.references[reference].Number-1
	if i < 0 || p.parameters[i] >= 0 {
		return false
	}
	p.parameters[i] = parameter
	integer := func(k table.Kind) bool { return k >= table.Int16 && k <= table.Int64 }
	column, given := p.layout.Types[o.Key[i]].Kind, s.types[parameter].Kind
	exact := []table.Kind{table.Bool, table.Text, table.Bytes, table.UUID, table.Date, table.Timestamp, table.Instant}
	return integer(column) && integer(given) || slices.Contains(exact, column) && (given == column || given == table.Text)
}

// selectedColumns returns the stored relation and its distinct columns that a bound query selects after a filter, or nil.
func selectedColumns(bound logical.Node) (o *metadata.Object, columns []int) {
	if p, ok := bound.(*logical.Project); ok {
		for _, item := range p.Items {
			c, ok := item.Expr.(*logical.Column)
			if !ok || slices.Contains(columns, c.Index) {
				return nil, nil
			}
			columns = append(columns, c.Index)
		}
		bound = p.Input
	} else {
		columns = logical.AllColumns(bound)
	}
	for f, ok := bound.(*logical.Filter); ok; f, ok = bound.(*logical.Filter) {
		bound = f.Input
	}
	if scan, ok := bound.(*logical.Scan); ok {
		if t, ok := scan.Table.(*storedTable); ok {
			return t.object, columns
		}
	}
	return nil, nil
}
