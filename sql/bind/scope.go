package bind

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// scope has the names by which an expression refers to the columns of a node.
type scope struct {
	names []scopedColumn
	// grouped collects aggregates. It is nil where they are not allowed.
	grouped *grouping
	// ranks, windows and series collect ranking, window and set-returning functions. They are nil where those are not
	// allowed.
	ranks   *[]windowSpec
	windows *[]overCall
	named   []parse.NamedWindow
	series  *[]*logical.TableFunction
	// subqueries collects subqueries. It is nil where they are not allowed.
	subqueries *[]subquery
	// clause names the clause, for the error about a misplaced aggregate.
	clause string
	// parent is the scope of the enclosing query, whose names are visible too. level is the number of enclosing
	// queries.
	parent *scope
	level  int
	// aliases are expressions that a name refers to if no column has it.
	aliases []logical.Item
	order   rowOrder
	guard   *guard
	p       *binder // nil where an expression must be constant
	// intercept, if set, binds the expressions that have a special meaning in a clause, and returns nil for others.
	intercept func(parse.Expr) (logical.Expr, error)
}

// scopedColumn is a column with the name of its table.
type scopedColumn struct {
	table   string
	hidden  bool // * omits it: it was merged by USING, or is a field (see Within)
	virtual bool // * omits it, but it can be named
	// source is a further qualifier, which applies if no table has that name: see [windowScope].
	source string
	// path is the name of the table as FROM has it, unless the table has an alias.
	path []string
	// shadowed indicates that the name refers to another column of the same table.
	shadowed bool
	// primary indicates a column of the primary key that its table enforces.
	primary bool
	// padded indicates a char(n) column of a [PaddedTable].
	padded bool
	table.Column
}

func scopeOf(name string, columns []table.Column) *scope {
	s := &scope{}
	for _, c := range columns {
		s.names = append(s.names, scopedColumn{table: name, hidden: strings.Contains(c.Name, Within), Column: c})
	}
	return s
}

// find resolves a name in this query, or else in an enclosing one.
//
// In a database, an exact match in any query takes precedence. Elsewhere the nearest query does, because the names in
// files differ in case by accident: id IN (SELECT id FROM 'a.csv') must not compare id with itself if that file has ID.
func (s *scope) find(n *parse.Name) (logical.Expr, error) {
	if s.parent != nil && s.p.strictPostgres() {
		if x, err := s.searchOutwards(n, (*scope).lookupExactly); x != nil || err != nil {
			return x, err
		}
	}
	if x, err := s.searchOutwards(n, (*scope).lookup); x != nil || err != nil {
		return x, err
	}
	if i := aliasIndex(s.aliases, n); i >= 0 {
		return s.aliases[i].Expr, nil
	}
	if x, err := s.nestedName(n); x != nil || err != nil {
		return x, err
	}
	if c, err := s.searchOutwards(n, (*scope).findLoosely); c != nil || err != nil {
		return c, err
	}
	if short := s.withoutSchema(n); short != nil {
		return s.find(short)
	}
	if len(n.Parts) > 2 {
		return nil, parse.Errorf(n.Place, strings.Join(n.Parts, "."), "has too many qualifiers").
			Instead("write table.column, with an alias if two tables have the same name").WithState(parse.UndefinedTable)
	}
	return s.column(n)
}

// withoutSchema returns table.column for schema.table.column or database.schema.table.column, if that table is in scope.
func (s *scope) withoutSchema(n *parse.Name) *parse.Name {
	if len(n.Parts) != 3 && len(n.Parts) != 4 {
		return nil
	}
	parts := n.Parts[len(n.Parts)-3:]
	for of := s; of != nil; of = of.parent {
		for _, c := range of.names {
			if c.table != parts[1] {
				continue
			}
			// The stored query of a view has an id in place of the schema.
			if schema := len(c.path) - 2; schema == -1 || schema >= 0 && (c.path[schema] == parts[0] || strings.HasPrefix(c.path[schema], "@")) {
				return &parse.Name{Place: n.Place, Parts: parts[1:]}
			}
			return nil
		}
	}
	return nil
}

// searchOutwards returns a column of the nearest scope in which search finds it, or nil.
func (s *scope) searchOutwards(n *parse.Name, search func(*scope, *parse.Name) (*logical.Column, error)) (none logical.Expr, _ error) {
	for of := s; of != nil; of = of.parent {
		c, err := search(of, n)
		switch {
		case err != nil:
			return nil, err
		case c != nil && of == s:
			return c, nil
		case c != nil:
			return &correlated{c, of.level}, nil
		}
	}
	return none, nil
}

// findLoosely resolves a name whose qualifier differs in case from that of its table, or is the source of its column.
func (s *scope) findLoosely(n *parse.Name) (*logical.Column, error) {
	loose := scope{names: slices.Clone(s.names)}
	from := n.Parts[0]
	for i := range loose.names {
		if c := &loose.names[i]; from == groupWindow && c.source == from {
			c.table = from
			c.shadowed = false
		} else if c.hasQualifier(from) {
			c.table = from
		}
	}
	return loose.lookup(n)
}

func (c *scopedColumn) hasQualifier(name string) bool {
	return strings.EqualFold(cmp.Or(c.table, c.source), name)
}

// aliasIndex returns the item that an unqualified name refers to, or -1. As for columns, an exact match takes precedence
// over one that differs in case.
func aliasIndex(items []logical.Item, e parse.Expr) int {
	n, ok := e.(*parse.Name)
	if !ok || len(n.Parts) != 1 {
		return -1
	}
	if i := slices.IndexFunc(items, func(i logical.Item) bool { return i.Name == n.Parts[0] }); i >= 0 {
		return i
	}
	return slices.IndexFunc(items, func(i logical.Item) bool { return strings.EqualFold(i.Name, n.Parts[0]) })
}

// outputIndex is like aliasIndex, but in a database a column with exactly that name hides an item that differs in case.
func (s *scope) outputIndex(items []logical.Item, e parse.Expr) int {
	i := aliasIndex(items, e)
	if i < 0 || !s.p.strictPostgres() || isNamed(e, items[i].Name) {
		return i
	}
	for of := s; of != nil; of = of.parent {
		if of.hasExactly(e) {
			return -1
		}
	}
	return i
}

// isNamed reports whether e is exactly an unqualified name.
func isNamed(e parse.Expr, name string) bool {
	n, ok := e.(*parse.Name)
	return ok && len(n.Parts) == 1 && n.Parts[0] == name
}

// hasExactly reports whether e is exactly the unqualified name of a column of this query.
func (s *scope) hasExactly(e parse.Expr) bool {
	return slices.ContainsFunc(s.names, func(c scopedColumn) bool { return !c.hidden && !c.shadowed && isNamed(e, c.Name) })
}

// lookupExactly is like lookup, for an unqualified name that does not differ in case.
func (s *scope) lookupExactly(n *parse.Name) (none *logical.Column, _ error) {
	if !s.hasExactly(n) {
		return none, nil
	}
	return s.lookup(n)
}

// column resolves a name, which may be qualified, in this query.
func (s *scope) column(n *parse.Name) (*logical.Column, error) {
	c, err := s.lookup(n)
	if c != nil || err != nil {
		return c, err
	}
	from := ""
	if len(n.Parts) > 1 {
		from = n.Parts[0]
	}
	return nil, s.unknownColumn(n, from, n.Parts[len(n.Parts)-1])
}

// Within separates the name of a row column from the name of a field, in the name of the column that holds the field.
// SQL refers to it as column.field or table.column.field, and * omits it.
const Within = logical.FieldSeparator

// lookup returns nil if there is no such column.
func (s *scope) lookup(n *parse.Name) (c *logical.Column, err error) {
	parts := n.Parts
	switch len(parts) {
	case 1:
		return s.findInTable(n, "", parts[0])
	case 2:
		c, err = s.findInTable(n, parts[0], parts[1])
	}
	if c == nil && err == nil {
		c, err = s.findInTable(n, "", strings.Join(parts, Within))
	}
	if c == nil && err == nil && len(parts) > 2 {
		c, err = s.findInTable(n, parts[0], strings.Join(parts[1:], Within))
	}
	return c, err
}

// findInTable finds a column of the table from, or of any table if from is empty.
func (s *scope) findInTable(n *parse.Name, from, name string) (*logical.Column, error) {
	word := strings.Join(n.Parts, ".")
	found := -1
	field := strings.Contains(name, Within)
	for _, same := range []func(a, b string) bool{func(a, b string) bool { return a == b }, strings.EqualFold} {
		for i := range s.names {
			c := &s.names[i]
			if c.Name == "" || c.shadowed || !same(c.Name, name) || from != "" && c.table != from || from == "" && c.hidden && !field {
				continue
			}
			if found >= 0 {
				return nil, parse.Errorf(n.Place, word, "is ambiguous: it is a column of %s and of %s", orSelf(s.names[found].table),
					orSelf(c.table)).Instead("qualify it with the table's name").WithState(parse.AmbiguousColumn)
			}
			found = i
		}
		if found >= 0 {
			c := s.names[found]
			return &logical.Column{Place: n.Place, Index: found, Name: c.Name, DataType: c.Type, Optional: c.Optional}, nil
		}
	}
	return nil, nil //nolint:nilnil // there is none, and others may have it
}

func orSelf(table string) string {
	if table == "" {
		return "the same query"
	}
	return table
}

func (s *scope) unknownColumn(n *parse.Name, from, name string) error {
	word := strings.Join(n.Parts, ".")
	var names []string
	tables := false
	for _, c := range s.names {
		tables = tables || c.hasQualifier(from)
		if IsChangeColumn(c.Name) {
			continue
		}
		if name := logical.DisplayName(c.Name); !slices.Contains(names, name) && name != "" && (from == "" || c.hasQualifier(from)) {
			names = append(names, name)
		}
	}
	err := parse.Errorf(n.Place, word, "is not a known column").WithState(parse.UndefinedColumn)
	if from != "" && !tables {
		return parse.Errorf(n.Place, word, "is qualified with a table that is not in the FROM clause").WithState(parse.UndefinedTable)
	}
	if name == "filename" {
		return err.Instead("in a join or a subquery, files have it only with the option filename = true")
	}
	if near := parse.Nearest(name, names); near != "" {
		return err.Instead("did you mean %s?", near)
	}
	if len(names) == 0 {
		return err.Instead("the query has no FROM clause, and a string needs single quotes")
	}
	if len(names) > 20 {
		names = append(names[:20:20], "…")
	}
	return err.Instead("the columns are %s, and a string needs single quotes", strings.Join(names, ", "))
}

// star returns the columns that * or table.* expands to.
func (s *scope) star(n *parse.Star) ([]logical.Item, error) {
	from := ""
	if len(n.Table) > 0 {
		from = n.Table[len(n.Table)-1]
	}
	var all []logical.Item
	exact := slices.ContainsFunc(s.names, func(c scopedColumn) bool { return c.table == from })
	for i, c := range s.names {
		named := c.table == from || !exact && c.hasQualifier(from)
		if from == "" && c.hidden || from != "" && !named || strings.Contains(c.Name, Within) || c.virtual {
			continue
		}
		all = append(all, logical.Item{Expr: &logical.Column{Place: n.Place, Index: i, Name: c.Name, DataType: c.Type,
			Optional: c.Optional}, Name: c.Name})
	}
	for _, name := range n.Exclude {
		i := aliasIndex(all, &parse.Name{Parts: []string{name}})
		if i < 0 {
			return nil, parse.Errorf(n.Place, name, "is in EXCLUDE, but is not one of the columns").Instead("correct it, or remove it").
				WithState(parse.UndefinedColumn)
		}
		name = all[i].Name
		all = slices.DeleteFunc(all, func(i logical.Item) bool { return i.Name == name })
	}
	if len(all) == 0 {
		return nil, parse.Errorf(n.Place, parse.Print(n), "matches no column").Instead("name a table in the FROM clause").
			WithState(parse.UndefinedTable)
	}
	return all, nil
}
