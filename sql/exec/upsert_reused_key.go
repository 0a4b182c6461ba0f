package exec

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
)

// A CDC source that skips a TRUNCATE never retracts the removed rows, so a later row may have the primary key of one of
// them. Such a source names its key in attributes. If the sink's key includes it, the later row replaces the stored one;
// otherwise the removed row would return when the later one is deleted.

// reusedKeyOf returns the columns of the key that a source may reuse.
func reusedKeyOf(attrs []graph.Attr) (columns []string) {
	for _, a := range attrs {
		if a.Key == "reused key" {
			columns = append(columns, a.Value)
		}
	}
	return columns
}

// includesReusedKey reports whether o only filters and projects such a source, and some of its columns include the key.
func (b *build) includesReusedKey(o *physical.Operator, columns []int) bool {
	switch n := o.Node.(type) {
	case *logical.Filter:
		return b.includesReusedKey(o.Inputs[0].From, columns)
	case *logical.Project:
		var inputs []int
		for _, i := range columns {
			e := n.Items[i].Expr
			if cast, ok := e.(*logical.Call); ok && cast.Name == "cast" {
				e = cast.Args[0]
			}
			if c, ok := e.(*logical.Column); ok {
				inputs = append(inputs, c.Index)
			}
		}
		return b.includesReusedKey(o.Inputs[0].From, inputs)
	}
	key, all := b.reusedKeys[o], o.Columns()
	return len(key) > 0 && !slices.ContainsFunc(key, func(name string) bool {
		return !slices.ContainsFunc(columns, func(i int) bool { return strings.EqualFold(all[i].Name, name) })
	})
}
