package legacy

import (
	"bytes"
	"encoding/gob"
	"errors"
	"fmt"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Plan is a stored plan of version 1.
type Plan struct {
	// Text is the hex SHA-256 of the INSERT statement and of the tables and views that were visible to it.
	Text string
	// Root is the optimized plan. The table of each scan has only the schema of the columns that were read.
	Root logical.Node
	// IDs has the id under which each node stored its state.
	IDs map[logical.Node]string
}

// Read decodes a stored plan of version 1.
func Read(data []byte) (*Plan, error) {
	registerTypes()
	var s saved
	if err := gob.NewDecoder(bytes.NewReader(data)).Decode(&s); err != nil {
		return nil, fmt.Errorf("the stored plan is damaged: %w", err)
	}
	var r reader
	p := &Plan{Text: s.Text, Root: r.node(s.Root), IDs: map[logical.Node]string{}}
	if r.err != nil {
		return nil, fmt.Errorf("the stored plan is damaged: %w", r.err)
	}
	var nodes []logical.Node
	logical.Walk(p.Root, func(n logical.Node) { nodes = append(nodes, n) })
	if len(nodes) != len(s.Names) {
		return nil, fmt.Errorf("the stored plan is damaged: it has %d nodes and %d ids", len(nodes), len(s.Names))
	}
	for i, n := range nodes {
		p.IDs[n] = s.Names[i]
	}
	return p, nil
}

// Resolve gives each scan the properties of its current table, which the stored plan lacks, and retains its columns. It
// then sets the keys on which operators close, which version 1 derived from these properties.
func (p *Plan) Resolve(open func(*parse.Table) (logical.Table, error)) (err error) {
	logical.Walk(p.Root, func(n logical.Node) {
		if scan, ok := n.(*logical.Scan); ok && err == nil {
			var t logical.Table
			t, err = open(scan.From)
			scan.Table = resolvedTable{logical.ProviderOf(t), scan.Table.Schema()}
		}
	})
	if err == nil {
		logical.CloseOnEventTime(p.Root)
	}
	return err
}

type resolvedTable struct {
	logical.Provider
	schema table.Schema
}

func (t resolvedTable) Schema() table.Schema { return t.schema }

// storedTable stands in for a table until it is resolved again.
type storedTable table.Schema

func (t storedTable) Schema() table.Schema { return table.Schema(t) }

// reader converts the stored types to logical nodes, and records the first error.
type reader struct{ err error }

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

func convert[S, T any](all []S, f func(S) T) (out []T) {
	for _, v := range all {
		out = append(out, f(v))
	}
	return out
}

func (r *reader) node(v any) logical.Node {
	switch n := v.(type) {
	case *scan:
		return r.scan(n)
	case *values:
		return &logical.Values{Rows: convert(n.Rows, r.exprs), Schema: n.Of}
	case *filter:
		return &logical.Filter{Input: r.node(n.Input), Predicate: r.expr(n.If)}
	case *project:
		return &logical.Project{Input: r.node(n.Input), Items: convert(n.Items, r.item)}
	case *group:
		return &logical.Aggregate{Place: parse.Place(n.Place), Input: r.node(n.Input), Keys: convert(n.Keys, r.item),
			Aggregates: convert(n.Aggregates, r.aggregate)}
	case *join:
		return &logical.Join{Place: parse.Place(n.Place), Kind: logical.JoinKind(n.Kind), Left: r.node(n.Left), Right: r.node(n.Right),
			LeftKeys: r.exprs(n.LeftKeys), RightKeys: r.exprs(n.RightKeys), Residual: r.optional(n.If), Lookup: n.Now}
	case *union:
		return &logical.Union{Inputs: convert(n.Inputs, r.node)}
	case *sort:
		return &logical.Sort{Place: parse.Place(n.Place), Input: r.node(n.Input), Keys: sortKeys(n.Keys),
			Limit: n.Limit, Offset: n.Offset, Visible: n.Visible}
	case *rank:
		return &logical.Rank{Place: parse.Place(n.Place), Input: r.node(n.Input), Name: n.Name, Partition: n.Partition,
			Keys: sortKeys(n.Keys), Limit: n.Most, Unnumbered: n.Unnumbered}
	case *windows:
		return &logical.TimeWindow{Place: parse.Place(n.Place), Input: r.node(n.Input), Kind: logical.WindowKind(n.Kind),
			Column: n.Column, Size: n.Size, Step: n.Step}
	case *sessions:
		return &logical.SessionWindow{Place: parse.Place(n.Place), Input: r.node(n.Input), Partition: n.Partition, Column: n.Column,
			Gap: n.Gap}
	case *over:
		return &logical.Over{Place: parse.Place(n.Place), Input: r.node(n.Input), Partition: n.Partition, Keys: sortKeys(n.Keys),
			Functions: convert(n.Functions, r.windowFunction)}
	case *sets:
		return &logical.Expand{Place: parse.Place(n.Place), Input: r.node(n.Input), Keys: convert(n.Keys, r.item), Sets: n.Of}
	case *each:
		return &logical.ProjectSet{Place: parse.Place(n.Place), Input: r.node(n.Input), Functions: convert(n.Of, r.tableFunction),
			Ordinality: n.Numbered}
	case *temporal:
		return &logical.TemporalJoin{Place: parse.Place(n.Place), Left: r.node(n.Left), Right: r.node(n.Right),
			LeftKeys: r.exprs(n.LeftKeys), RightKeys: r.exprs(n.RightKeys), Times: n.Times, Outer: n.Outer}
	case *watermark:
		return &logical.Watermark{Place: parse.Place(n.Place), Input: r.node(n.Input), Column: n.Column, Delay: n.Delay}
	case *leaders:
		return &logical.ExtremumFilter{Input: r.node(n.Input), Keys: r.exprs(n.Keys), Value: r.expr(n.Value), Minimum: n.Least,
			Size: n.Size, Time: n.Time}
	}
	r.fail(errors.New("a node is missing"))
	return nil
}

func (r *reader) scan(n *scan) logical.Node {
	if len(n.Was) != len(n.Of) || n.From == nil {
		r.fail(fmt.Errorf("the scan of %s lacks its table or its columns", n.Name))
		return nil
	}
	from := &parse.Table{Place: parse.Place(n.From.Place), Name: n.From.Name, Path: n.From.Path}
	for _, c := range n.From.Of {
		from.Of = append(from.Of, parse.ColumnDefinition{Place: parse.Place(c.Place), Name: c.Name, Type: c.Type.parsed()})
	}
	s := &logical.Scan{Place: parse.Place(n.Place), Name: n.Name, Table: storedTable{Columns: n.Was}, From: from}
	for i := range n.Was {
		s.Projection = append(s.Projection, i)
	}
	return s
}

func (t *typeName) parsed() *parse.Type {
	if t == nil {
		return nil
	}
	return &parse.Type{Place: parse.Place(t.Place), Name: t.Name, Args: t.Args,
		Fields: convert(t.Fields, func(f field) parse.Field { return parse.Field{Name: f.Name, Type: f.Type.parsed()} })}
}

func sortKeys(all []sortKey) []logical.SortKey {
	return convert(all, func(k sortKey) logical.SortKey {
		return logical.SortKey{Column: k.Column, Descending: k.Descending, NullsFirst: k.NullsFirst}
	})
}

func (r *reader) item(i item) logical.Item { return logical.Item{Expr: r.expr(i.Expr), Name: i.Name} }

func (r *reader) aggregate(a *aggregate) *logical.AggregateCall {
	if a == nil {
		return nil
	}
	out := &logical.AggregateCall{Place: parse.Place(a.Place), Name: a.Name, Arg: r.optional(a.Arg), ArgTypes: a.Parts,
		Distinct: a.Distinct, Filter: r.optional(a.Filter), OrderBy: sortKeys(a.Keys), DataType: a.Of}
	if a.With != nil {
		out.DirectArg = a.With.logical()
	}
	return out
}

func (r *reader) windowFunction(f *windowed) *logical.WindowFunction {
	return &logical.WindowFunction{Place: parse.Place(f.Place), Name: f.Name, Args: f.Args, Aggregate: r.aggregate(f.Aggregate),
		Frame: logical.Frame{Kind: f.Frame.Kind, From: f.Frame.From.logical(), To: f.Frame.To.logical()}, DataType: f.Of}
}

func (e edge) logical() logical.FrameBound {
	return logical.FrameBound{Unbounded: e.Open, Offset: e.Offset, Column: e.Column}
}

func (r *reader) tableFunction(f *series) *logical.TableFunction {
	return &logical.TableFunction{Name: f.Name, Args: r.exprs(f.Args), Columns: f.Columns}
}

func (r *reader) exprs(all []any) []logical.Expr { return convert(all, r.expr) }

func (r *reader) optional(v any) logical.Expr {
	if v == nil {
		return nil
	}
	return r.expr(v)
}

func (r *reader) expr(v any) logical.Expr {
	switch e := v.(type) {
	case *column:
		return &logical.Column{Place: parse.Place(e.Place), Index: e.Index, Name: e.Name, DataType: e.Of, Optional: e.Optional}
	case *constant:
		return e.logical()
	case *call:
		return &logical.Call{Place: parse.Place(e.Place), Name: e.Name, Args: r.exprs(e.Args), DataType: e.Of}
	case *caseExpr:
		return &logical.Case{Place: parse.Place(e.Place), Else: r.optional(e.Else), DataType: e.Of,
			When: convert(e.When, func(w when) logical.When { return logical.When{If: r.expr(w.If), Then: r.expr(w.Then)} })}
	}
	r.fail(errors.New("an expression is missing"))
	return nil
}

func (c *constant) logical() *logical.Const {
	return &logical.Const{Place: parse.Place(c.Place), Value: c.Value, DataType: c.Of}
}
