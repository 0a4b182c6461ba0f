package bind

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// scope has the names by which an expression refers to the columns of a node.
type scope struct {
	names []named
	// grouped is set where aggregates may stand: they are collected there.
	grouped *grouping
	// ranks, windows and series are set where functions may stand that look at several rows, or give some: they are collected there.
	ranks   *[]ranked
	windows *[]overCall
	named   []parse.NamedWindow
	series  *[]*logical.TableFunction
	// asked is set where queries may stand for values: they are collected there.
	asked *[]subquery
	// refusing says why no aggregate may stand here.
	refusing string
	// around has the names of the query in which this one stands, which may be used here, too. level says how many there are around it.
	around *scope
	level  int
	p      *binder // nil where an expression is the same for all rows
}

// named is a column with the name of its table.
type named struct {
	table  string
	hidden bool // by USING: only table.name finds it; or a field: see Within
	table.Column
}

func scopeOf(name string, columns []table.Column) *scope {
	s := &scope{}
	for _, c := range columns {
		s.names = append(s.names, named{table: name, hidden: strings.Contains(c.Name, Within), Column: c})
	}
	return s
}

// find finds a name among those of this query, or else of one around it.
func (s *scope) find(n *parse.Name) (logical.Expr, error) {
	for of := s; of != nil; of = of.around {
		c, err := of.lookup(n)
		switch {
		case err != nil:
			return nil, err
		case c != nil && of == s:
			return c, nil
		case c != nil:
			return &outer{c, of.level}, nil
		}
	}
	return s.column(n)
}

// column finds a name, or table.name, among those of this query.
func (s *scope) column(n *parse.Name) (*logical.Column, error) {
	c, err := s.lookup(n)
	if c != nil || err != nil {
		return c, err
	}
	from := ""
	if len(n.Parts) > 1 {
		from = n.Parts[0]
	}
	return nil, s.missing(n, from, n.Parts[len(n.Parts)-1])
}

// Within stands in the name of a column that is a field of another one, between both names. Such a column is found by column.field or table.column.field, and
// is none of those that * stands for.
const Within = "\x00"

// lookup is nil where there is no such column.
func (s *scope) lookup(n *parse.Name) (c *logical.Column, err error) {
	parts := n.Parts
	switch len(parts) {
	case 1:
		return s.one(n, "", parts[0])
	case 2:
		c, err = s.one(n, parts[0], parts[1])
	}
	if c == nil && err == nil {
		c, err = s.one(n, "", strings.Join(parts, Within))
	}
	if c == nil && err == nil && len(parts) > 2 {
		if c, err = s.one(n, parts[0], strings.Join(parts[1:], Within)); c == nil && err == nil {
			err = parse.Errorf(n.Place, strings.Join(parts, "."), "has too many parts").Instead("write table.column, and give the table a name by AS where two have the same")
		}
	}
	return c, err
}

// one finds a column of a table, or of any where from is "".
func (s *scope) one(n *parse.Name, from, name string) (*logical.Column, error) {
	word, found, field := strings.Join(n.Parts, "."), -1, strings.Contains(name, Within)
	for _, same := range []func(a, b string) bool{func(a, b string) bool { return a == b }, strings.EqualFold} {
		for i := range s.names {
			c := &s.names[i]
			if c.Name == "" || !same(c.Name, name) || from != "" && c.table != from || from == "" && c.hidden && !field {
				continue
			}
			if found >= 0 {
				return nil, parse.Errorf(n.Place, word, "may be a column of %s or of %s", orSelf(s.names[found].table), orSelf(c.table)).Instead("write the table's name and a point before it")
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

func (s *scope) missing(n *parse.Name, from, name string) error {
	word := strings.Join(n.Parts, ".")
	var names []string
	tables := false
	for _, c := range s.names {
		tables = tables || c.table == from
		if name := strings.ReplaceAll(c.Name, Within, "."); !slices.Contains(names, name) && name != "" && (from == "" || c.table == from) {
			names = append(names, name)
		}
	}
	err := parse.Errorf(n.Place, word, "is no column")
	if from != "" && !tables {
		return parse.Errorf(n.Place, word, "has the name of no table of this query before its point")
	}
	if near := parse.Nearest(name, names); near != "" {
		return err.Instead("did you mean %s?", near)
	}
	if len(names) == 0 {
		return err.Instead("there is no table here: a text stands between single quotes")
	}
	if len(names) > 20 {
		names = append(names[:20:20], "…")
	}
	return err.Instead("there are %s; a text stands between single quotes", strings.Join(names, ", "))
}

// star are the columns that * stands for, or table.*.
func (s *scope) star(n *parse.Star) ([]logical.Item, error) {
	from := ""
	if len(n.Table) > 0 {
		from = n.Table[len(n.Table)-1]
	}
	var all []logical.Item
	for i, c := range s.names {
		if from == "" && c.hidden || from != "" && c.table != from || strings.Contains(c.Name, Within) {
			continue
		}
		all = append(all, logical.Item{Expr: &logical.Column{Place: n.Place, Index: i, Name: c.Name, DataType: c.Type, Optional: c.Optional}, Name: c.Name})
	}
	if len(all) == 0 {
		return nil, parse.Errorf(n.Place, parse.Print(n), "stands for no column").Instead("write a table's name behind FROM")
	}
	return all, nil
}
