package database

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// lookupPlan is the plan of a prepared statement that selects columns of one relation from a single range of its key or of an index.
// Its condition only compares columns with parameters, and its order is that of the key. Planning such a statement would take longer
// than running it.
type lookupPlan struct {
	// The plan holds while these stay the same.
	catalog  *metadata.Catalog
	settings *settings
	// object is nil if the statement is not a lookup.
	object *metadata.Object
	layout *zset.Layout
	// equal restricts the first columns of the key, and low and high, which may be nil, the next one.
	equal     []*comparison
	low, high *comparison
	reverse   bool
	// limit is negative if there is none.
	limit   int64
	columns []table.Column
	rows    *zset.Decoder

	from, to []byte
	value    table.Vector
}

// comparison is a condition of the form column op $n.
type comparison struct {
	column, argument int
	op               string
}

// runLookup returns nil if the statement must be planned.
func (c *Conn) runLookup(ctx context.Context, s *Statement, args []Argument) (*Result, error) {
	q, isQuery := s.command.(*parse.Query)
	if t := c.txn; !isQuery || s.references == nil || len(args) != len(s.types) || len(t.writes)+len(t.edits) > 0 || t.isolation == serializable ||
		t.past != nil {
		return nil, nil
	}
	if err := c.confirm(ctx); err != nil || c.txn.unconfirmed != nil || c.d.withJobs().retrying.Load() > 0 {
		return nil, err
	}
	snapshot, catalog, err := c.txn.snapshot()
	if err != nil {
		return nil, err
	}
	defer snapshot.release()
	if snapshot.stale { // The query may need a warning.
		return nil, nil
	}
	if s.lookup == nil || s.lookup.catalog != catalog || s.lookup.settings != c.settings {
		s.lookup = (&resolver{d: c.d, snapshot: snapshot, catalog: catalog, conn: c, ctx: ctx}).planLookup(ctx, s, q)
	}
	p := s.lookup
	if p.object == nil {
		return nil, nil
	}
	keys, ok := p.keyRange(args)
	if !ok {
		return nil, nil
	}
	scan := scanner{snapshot: snapshot, layout: p.layout, ranges: []keyRange{keys}, reverse: p.reverse, rows: p.rows}
	wanted := eval.RowsPerChunk
	defer scan.close()
	if p.limit >= 0 {
		wanted = int(min(p.limit, eval.RowsPerChunk))
	}
	rows := &chunkRows{}
	switch chunk, err := scan.next(ctx, wanted); {
	case err != nil:
		s.lookup = nil // Its decoder may have rows.
		return nil, err
	case chunk == nil:
	case chunk.Rows == eval.RowsPerChunk: // A larger result is streamed, and outweighs the planning.
		p.object = nil
		return nil, nil
	default:
		rows.chunks = []*table.Chunk{chunk}
	}
	return &Result{Tag: "SELECT", Counted: true, Columns: p.columns, Rows: rows}, nil
}

// keyRange returns keys that are valid until the next call. It reports false for an empty range, and for arguments that need the rules of
// a comparison or an error message.
func (p *lookupPlan) keyRange(args []Argument) (_ keyRange, ok bool) {
	ok = true
	appendArgument := func(key []byte, c *comparison) []byte {
		// The precision of the column would round the argument.
		t := p.layout.Types[c.column].Kind.Of()
		arg := &args[c.argument]
		text := arg.Text
		if p.object.Columns[c.column].Padded {
			text = strings.TrimRight(text, " ")
		}
		if ok = ok && !arg.Null && (t.Kind != table.Instant || function.HasZone(text)) && p.value.SetText(t, 0, text) == nil; !ok {
			return key
		}
		key = zset.AppendKeyPart(key, t, &p.value, 0)
		if c.op == ">" || c.op == "<=" {
			return successor(key)
		}
		return key
	}
	p.from = p.from[:prefixLength]
	for _, c := range p.equal {
		p.from = appendArgument(p.from, c)
	}
	p.to = append(p.to[:0], p.from...)
	switch {
	case p.layout.Unique && len(p.equal) == len(p.layout.Key):
		return keyRange{from: p.from}, ok
	case p.high != nil:
		p.to = appendArgument(p.to, p.high)
	case p.low != nil:
		p.to = zset.AppendKeyPart(p.to, p.layout.Types[p.low.column], &table.Vector{Nulls: []bool{true}}, 0)
	default:
		p.to = successor(p.to)
	}
	if p.low != nil {
		p.from = appendArgument(p.from, p.low)
	}
	return keyRange{p.from, p.to}, ok && bytes.Compare(p.from, p.to) < 0
}

func (r *resolver) planLookup(ctx context.Context, s *Statement, q *parse.Query) *lookupPlan {
	p := &lookupPlan{catalog: r.catalog, settings: r.conn.settings, limit: -1}
	body, ok := q.Body.(*parse.Select)
	if _, constant := q.Limit.(*parse.Number); !ok || len(body.From) != 1 || body.Where == nil || q.Limit != nil && !constant {
		return p
	}
	from, ok := body.From[0].(*parse.Table)
	// Printing is the simplest way to see that there is no other clause.
	if !ok || parse.Print(q) != parse.Print(&parse.Query{OrderBy: q.OrderBy, Limit: q.Limit, Body: &parse.Select{Items: body.Items, Where: body.Where,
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
	sort, ok := bound.(*logical.Sort)
	if !ok {
		sort = &logical.Sort{Input: bound, Limit: -1, Visible: len(bound.Columns())}
	}
	t, selected := selectedColumns(sort.Input)
	if t == nil || t.object != r.lookup(from.Name) { // A view may add conditions.
		return p
	}
	var order []orderKey
	for _, k := range sort.Keys {
		order = append(order, orderKey{selected[k.Column], k.Descending, k.NullsFirst})
	}
	conditions := comparisonsOf(s, t.object, body.Where)
	for i, o := range append([]*metadata.Object{t.object}, t.indexes()...) {
		p.layout = layoutOf(t.object, &t.object.Version)
		if i > 0 {
			p.layout = &zset.Layout{Types: p.layout.Types, Key: o.Key}
		}
		p.reverse = order != nil && order[0].descending
		if key := p.layout.Key; p.matchKey(conditions) && (t.follows(order, key, p.reverse) || t.follows(order, key[len(p.equal):], p.reverse)) {
			p.object = t.object
			p.limit = sort.Limit
			p.columns = bound.Columns()
			p.from = keyOf(rowKeys, o.Storage)
			p.rows = zset.NewDecoder(p.layout.Types, selected[:sort.Visible])
			p.value = table.Vector{Bools: make([]bool, 1), Integers: make([]int64, 1), Texts: make([]string, 1)}
			break
		}
	}
	return p
}

// matchKey assigns some conditions to the columns of the key, and reports whether they are exactly one range of it.
func (p *lookupPlan) matchKey(conditions []*comparison) bool {
	left := len(conditions)
	find := func(column int, ops ...string) *comparison {
		for _, c := range conditions {
			if c.column == column && slices.Contains(ops, c.op) {
				left--
				return c
			}
		}
		return nil
	}
	p.equal = nil
	p.low = nil
	p.high = nil
	for i, column := range p.layout.Key {
		if slices.Contains(p.layout.Key[:i], column) {
			break
		}
		c := find(column, "=")
		if c == nil {
			p.low, p.high = find(column, ">", ">="), find(column, "<", "<=")
			break
		}
		p.equal = append(p.equal, c)
	}
	return conditions != nil && left == 0 && !p.layout.Append
}

// comparisonsOf returns the parts of a conjunction, or nil unless each compares a column with a parameter of its own type.
func comparisonsOf(s *Statement, o *metadata.Object, condition parse.Expr) []*comparison {
	if b, ok := condition.(*parse.Between); ok && !b.Not {
		condition = &parse.Binary{Op: "and", Left: &parse.Binary{Op: ">=", Left: b.X, Right: b.From}, Right: &parse.Binary{Op: "<=", Left: b.X, Right: b.To}}
	}
	b, ok := condition.(*parse.Binary)
	if !ok {
		return nil
	} else if b.Op == "and" {
		if left, right := comparisonsOf(s, o, b.Left), comparisonsOf(s, o, b.Right); left != nil && right != nil {
			return append(left, right...)
		}
		return nil
	}
	name, isName := b.Left.(*parse.Name)
	_, isNull := b.Right.(*parse.Null)
	reference := slices.IndexFunc(s.references, func(p parse.Parameter) bool { return p.Place == b.Right.At() })
	if !isName || !isNull || reference < 0 || len(name.Parts) > 1 && o.Column(name.Parts[len(name.Parts)-2]) >= 0 { // It may be a field.
		return nil
	}
	c := &comparison{o.Column(name.Parts[len(name.Parts)-1]), s.references[reference].Number - 1, b.Op}
	if c.column < 0 {
		return nil
	}
	integer := func(k table.Kind) bool { return k >= table.Int16 && k <= table.Int64 }
	column, given := o.Columns[c.column].Type.Kind, s.types[c.argument].Kind
	exact := []table.Kind{table.Bool, table.Text, table.Bytes, table.UUID, table.Date, table.Timestamp, table.Instant}
	if integer(column) && integer(given) || slices.Contains(exact, column) && (given == column || given == table.Text) {
		return []*comparison{c}
	}
	return nil
}

// selectedColumns returns the stored relation and its distinct columns that a bound query selects after a filter, or nil.
func selectedColumns(bound logical.Node) (t *storedTable, columns []int) {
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
		t, _ = scan.Table.(*storedTable)
	}
	return t, columns
}
