package bind

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// from binds the FROM and WHERE clauses, and returns the scope of their columns.
func (p *binder) from(q *parse.Select, by []parse.Order) (logical.Node, *scope, error) {
	all, conditions := q.From, splitAnd(q.Where)
	if len(all) == 0 {
		s := p.open(&scope{clause: "WHERE"})
		n, err := p.where(&logical.Values{Rows: [][]logical.Expr{{}}}, s, conditions)
		return n, s, err
	}
	n, s, err := p.relation(all[0])
	if err != nil {
		return nil, nil, err
	}
	n = p.offerFilename(n, s, q, by)
	if len(all) > 1 {
		for _, c := range conditions {
			conditions = append(conditions, commonConjuncts(c)...)
		}
		if n, s, conditions, err = p.crossJoinList(all[1:], n, s, conditions); err != nil {
			return nil, nil, err
		}
	}
	p.open(s).clause = "WHERE"
	n, err = p.where(n, s, conditions)
	return n, s, err
}

func (p *binder) tableReference(f parse.From) (logical.Node, *scope, error) {
	switch f := f.(type) {
	case *parse.Table:
		n, s, err := p.table(f)
		if err == nil {
			markColumns(n, s)
		}
		if err == nil && f.Alias.Name == "" {
			for i := range s.names {
				s.names[i].path = f.Name
			}
		}
		return n, s, err
	case *parse.Derived:
		n, err := p.unsorted(f.Query)
		if err != nil {
			return nil, nil, err
		}
		return aliased(f.Place, n, f.Alias)
	case *parse.Pivot:
		return p.pivot(f)
	case *parse.MatchRecognize:
		return p.matchRecognize(f)
	case *parse.Join:
		return p.join(f)
	case *parse.Function:
		return p.function(f)
	}
	return nil, nil, fmt.Errorf("bind: unexpected syntax node %T", f)
}

func (p *binder) table(t *parse.Table) (logical.Node, *scope, error) {
	if t.AsOf != nil {
		return p.pastTable(t)
	} else if p.inPast && t.Name == nil {
		return nil, nil, parse.Errorf(t.Place, t.Path, "has no history for FOR SYSTEM_TIME AS OF").WithState(parse.FeatureNotSupported)
	}
	if c, ok := p.catalog.(DiscoveringCatalog); ok && t.Name != nil && (len(t.Name) > 1 || p.with[t.Name[0]] == nil) {
		if err := c.Discover(p.ctx, t.Place, t.Name); err != nil {
			return nil, nil, err
		}
	}
	if t.Name != nil && t.Options != nil {
		return p.hintedTable(t)
	}
	if len(t.Name) == 1 {
		if w := p.with[t.Name[0]]; w != nil {
			return p.readCTE(t, w)
		}
	}
	if t.Name != nil {
		if v := p.catalog.View(t.Name); v != nil {
			return p.view(t, v)
		}
	}
	var got logical.Table
	var err error
	name, word := qualifiedName(t.Name), logical.WrittenName(t.Name...)
	ofConnector := strings.HasPrefix(name, logical.ConnectorSchema+".")
	a := t.Alias
	if t.Name == nil {
		name, word = "'"+t.Path+"'", t.Path
		var key any = t.Path
		if t.Of != nil || t.Options != nil {
			key = t
		}
		if got = p.files[key]; got == nil {
			got, err = p.openFiles(t)
			p.files[key] = got
		}
	} else {
		got, err = p.catalog.Table(p.ctx, t.Name)
		if a.Name == "" {
			a.Name = t.Name[len(t.Name)-1]
		}
	}
	if errors.Is(err, ErrNoTable) {
		advice := "to read files, put their path in single quotes: 'folder/*.parquet'"
		if p.inDatabase() {
			advice = "check its schema and search_path, or create it"
		}
		return nil, nil, parse.Errorf(t.Place, word, "is not a known table").Instead("%s", advice).WithState(parse.UndefinedTable)
	}
	if option, ok := errors.AsType[*parse.Error](err); ok && (t.Name == nil || ofConnector) {
		return nil, nil, option
	}
	if err != nil {
		return nil, nil, parse.Errorf(t.Place, word, "cannot be read: %v", err).WithState(function.SQLState(err))
	}
	n := &logical.Scan{Place: t.Place, Name: name, Table: got, From: t}
	s := got.Schema()
	for i := range ordinaryColumns(s) {
		n.Projection = append(n.Projection, i)
	}
	if s.Time != "" && logical.HasUnboundedInput(n) { // its source supplies the watermarks
		return aliased(t.Place, &logical.Watermark{Place: t.Place, Input: n, Column: s.Find(s.Time)}, a)
	}
	return aliased(t.Place, n, a)
}

// DiscoveringCatalog is a catalog that also has tables which no statement has defined.
type DiscoveringCatalog interface {
	// Discover adds the table with a name, if the catalog lacks that name and can find such a table.
	Discover(ctx context.Context, at parse.Place, name []string) error
}

// DeclaringCatalog is a catalog that can read files with options and declared columns.
type DeclaringCatalog interface {
	// DeclaredFiles is like [Catalog.Files], with the options of t. If the files' format has no schema, the given columns
	// have their declared types.
	DeclaredFiles(ctx context.Context, t *parse.Table, columns []table.Column, known map[string]table.Kind) (logical.Table, error)
}

func (p *binder) openFiles(t *parse.Table) (logical.Table, error) {
	c, ok := p.catalog.(DeclaringCatalog)
	if !ok {
		return p.catalog.Files(p.ctx, t.Path, declaredKinds(t.Of))
	}
	columns := make([]table.Column, len(t.Of))
	for i, d := range t.Of {
		typ, err := TypeOf(d.Type)
		if err != nil || !t.Declared {
			return c.DeclaredFiles(p.ctx, t, nil, declaredKinds(t.Of)) // The cast of the column reports an error.
		}
		columns[i] = table.Column{Name: d.Name, Type: typ, Optional: !d.NotNull}
	}
	return c.DeclaredFiles(p.ctx, t, columns, nil)
}

// declaredKinds returns the columns for which type inference would lose data: a string its leading zeros, and a numeric
// its digits.
func declaredKinds(columns []parse.ColumnDefinition) map[string]table.Kind {
	known := map[string]table.Kind{}
	for _, c := range columns {
		if t, err := TypeOf(c.Type); err == nil && (t.Kind == table.Text || t.Kind == table.Decimal) {
			known[c.Name] = t.Kind
		}
	}
	return known
}

// view binds a view of the catalog. An error in the view is reported where the view is used.
func (p *binder) view(t *parse.Table, v *parse.CreateView) (logical.Node, *scope, error) {
	if slices.Contains(p.views, v) {
		return nil, nil, parse.Errorf(t.Place, logical.WrittenName(t.Name...), "is a view that refers to itself")
	}
	p.views = append(p.views, v)
	defer func() { p.views = p.views[:len(p.views)-1] }()
	n, s, err := p.viewOrCTE(t, v.Query, &cte{}, parse.Alias{Name: v.Name[len(v.Name)-1], Columns: v.Columns})
	if err == nil {
		n, err = p.addWatermark(n, v)
	}
	if err == nil {
		n = p.normalizeUpserts(n, s, v)
	}
	if inner, ok := errors.AsType[*parse.Error](err); ok {
		return nil, nil, parse.Errorf(t.Place, logical.WrittenName(t.Name...), "cannot be read: in its definition, %v", inner).WithState(inner.SQLState)
	}
	return n, s, err
}

// viewOrCTE binds a view or a CTE, in the scope in which it was defined.
func (p *binder) viewOrCTE(t *parse.Table, q *parse.Query, in *cte, a parse.Alias) (logical.Node, *scope, error) {
	with := p.with
	around := p.parent
	level := p.level
	p.with = in.with
	p.parent = in.parent
	p.level = in.level
	n, err := p.unsorted(q)
	p.with = with
	p.parent = around
	p.level = level
	if err != nil {
		return nil, nil, err
	}
	if t.Alias.Name != "" {
		a.Name = t.Alias.Name
	}
	if t.Columns != nil {
		a.Columns = t.Columns
	}
	return aliased(t.Place, n, a)
}

// aliased applies an alias to a table and its columns.
func aliased(at parse.Place, n logical.Node, a parse.Alias) (logical.Node, *scope, error) {
	columns := slices.Clone(n.Columns())
	if len(a.Columns) > len(columns) {
		return nil, nil, parse.Errorf(at, a.Name, "lists %d column names, but the table has %d columns", len(a.Columns), len(columns)).
			WithState(parse.InvalidColumnReference)
	}
	for i, c := range a.Columns {
		columns[i].Name = c
	}
	return n, scopeOf(a.Name, columns), nil
}

// Table resolves the table that a scan reads, from the name or path that the query gave.
func Table(ctx context.Context, c Catalog, from *parse.Table) (logical.Table, error) {
	n, _, err := newBinder(ctx, c).table(from)
	if err != nil {
		return nil, err
	}
	if w, ok := n.(*logical.Watermark); ok { // The table's schema has an event-time column.
		n = w.Input
	}
	scan, ok := n.(*logical.Scan)
	if !ok {
		return nil, parse.Errorf(from.Place, logical.WrittenName(from.Name...), "is a view now, and the stored plan reads it as a table")
	}
	return scan.Table, nil
}

// Cast returns CAST(e AS t) for an expression that has a type.
func Cast(at parse.Place, e logical.Expr, t table.Type) (logical.Expr, error) {
	switch {
	case !castable(e.Type().Kind, t.Kind):
		return nil, parse.Errorf(at, "", "a value of type %s cannot be cast to %s", e.Type(), t).WithState(parse.CannotCoerce)
	case e.Type().Equal(t):
		return e, nil
	}
	return &logical.Call{Place: at, Name: "cast", Args: []logical.Expr{e}, DataType: t}, nil
}
