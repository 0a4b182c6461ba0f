package logical

import "github.com/weirflow/weir/table"

// ExprTypes returns the types of some expressions.
func ExprTypes(key []Expr) []table.Type {
	types := make([]table.Type, len(key))
	for i, k := range key {
		types[i] = k.Type()
	}
	return types
}

// ColumnTypes returns the types of some columns.
func ColumnTypes(columns []table.Column) []table.Type {
	out := make([]table.Type, len(columns))
	for i, c := range columns {
		out[i] = c.Type
	}
	return out
}
