package bind

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// PrimaryKeyTable is a table that may enforce a primary key.
type PrimaryKeyTable interface {
	// PrimaryKey returns the indexes of the key's columns, or nil.
	PrimaryKey() []int
}

// markColumns marks the columns of the primary key, and the padded ones, in the scope of a table.
func markColumns(n logical.Node, s *scope) {
	if w, ok := n.(*logical.Watermark); ok {
		n = w.Input
	}
	scan, ok := n.(*logical.Scan)
	if !ok {
		return
	}
	for i, column := range scan.Projection {
		if t, ok := scan.Table.(PrimaryKeyTable); ok {
			s.names[i].primary = slices.Contains(t.PrimaryKey(), column)
		}
		if t, ok := scan.Table.(PaddedTable); ok {
			s.names[i].padded = slices.Contains(t.PaddedColumns(), column)
		}
	}
}

// withDependentColumns adds the columns in some expressions to the grouping keys, if those include the primary key of the columns' table.
// The groups stay the same, because the columns are functionally dependent on that key.
func (s *scope) withDependentColumns(keys, used []logical.Item) []logical.Item {
	isKey := func(column int) bool {
		return slices.ContainsFunc(keys, func(k logical.Item) bool { c, ok := k.Expr.(*logical.Column); return ok && c.Index == column })
	}
	determined := map[string]bool{}
	for i, c := range s.names {
		if whole, seen := determined[c.table]; c.primary {
			determined[c.table] = (whole || !seen) && isKey(i)
		}
	}
	for _, item := range used {
		if item.Expr == nil || len(determined) == 0 {
			continue
		}
		logical.VisitColumns(item.Expr, func(c *logical.Column) {
			if c.Index < len(s.names) && determined[s.names[c.Index].table] && !isKey(c.Index) && !lacksEquality(c.Type()) {
				keys = append(keys, logical.Item{Expr: c, Name: c.Name})
			}
		})
	}
	return keys
}
