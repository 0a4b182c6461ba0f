package legacy

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// IDs returns the ids that version 1 derived for the nodes of an optimized plan. It serves the jobs that stored no plan.
// Every string in this file is hashed into an id: never reword one.
func IDs(root logical.Node) map[logical.Node]string {
	ids := map[logical.Node]string{}
	addIDs(root, ids)
	return ids
}

func addIDs(n logical.Node, ids map[logical.Node]string) {
	if ids[n] != "" {
		return
	}
	parts := []string{describe(n)}
	switch n := n.(type) {
	case *logical.Scan:
		parts = append(parts, convert(n.Columns(), func(c table.Column) string { return c.Type.String() })...)
	case *logical.Values:
		parts = append(parts, convert(n.Rows, exprList)...)
	}
	for _, in := range n.Children() {
		addIDs(*in, ids)
		parts = append(parts, ids[*in])
	}
	if f, ok := n.(*logical.ExtremumFilter); ok { // it does not affect the state downstream
		ids[n] = ids[f.Input]
		return
	}
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	ids[n] = hex.EncodeToString(sum[:8])
}

func list[T any](all []T, f func(T) string) string { return strings.Join(convert(all, f), ", ") }

func exprList(all []logical.Expr) string { return list(all, exprText) }

func columnOf(n logical.Node) func(int) string {
	columns := n.Columns()
	return func(i int) string { return fmt.Sprintf("%s#%d", columns[i].Name, i) }
}

// prefixed returns s after the prefix, or nothing if s is empty.
func prefixed(prefix, s string) string {
	if s == "" {
		return ""
	}
	return prefix + s
}

func describe(n logical.Node) string {
	switch n := n.(type) {
	case *logical.Scan:
		return "scan " + n.Name + ": " + list(n.Columns(), func(c table.Column) string { return c.Name })
	case *logical.Values:
		return fmt.Sprintf("values: %d rows", len(n.Rows))
	case *logical.Filter:
		return "filter: " + exprText(n.Predicate)
	case *logical.Project:
		return "select: " + list(n.Items, itemText)
	case *logical.Union:
		return "union"
	case *logical.Aggregate:
		if len(n.Keys) == 0 {
			return "group: " + list(n.Aggregates, aggregateText)
		}
		return strings.TrimSpace("group by " + list(n.Keys, itemText) + ": " + list(n.Aggregates, aggregateText))
	case *logical.Join:
		return joinText(n)
	case *logical.TemporalJoin:
		return joinText(n.Join()) + ": the newest by " + columnOf(n.Right)(n.Times[1]) + " as of " + columnOf(n.Left)(n.Times[0])
	case *logical.Sort:
		return sortText(n)
	case *logical.Rank:
		s := n.Name + prefixed(" of each ", list(n.Partition, columnOf(n.Input))) + prefixed(" by ", orderText(n.Keys, columnOf(n.Input)))
		if n.Limit > 0 {
			s += fmt.Sprintf(" up to %d", n.Limit)
		}
		return s
	case *logical.Over:
		name := columnOf(n.Input)
		return list(n.Functions, func(f *logical.WindowFunction) string {
			if f.Aggregate != nil {
				return aggregateText(f.Aggregate)
			}
			return f.Name + "(" + list(f.Args, name) + ")"
		}) + " of each" + prefixed(" ", list(n.Partition, name)) + prefixed(" by ", orderText(n.Keys, name))
	case *logical.TimeWindow:
		s := fmt.Sprintf("%s by %s: size %s", windowNames[n.Kind], columnOf(n.Input)(n.Column), table.Span{Micros: n.Size})
		if n.Kind != logical.Tumble {
			s += ", step " + table.Span{Micros: n.Step}.String()
		}
		return s
	case *logical.SessionWindow:
		name := columnOf(n.Input)
		return fmt.Sprintf("session by %s: gap %s", name(n.Column), table.Span{Micros: n.Gap}) +
			prefixed(" of each ", list(n.Partition, name))
	case *logical.Expand:
		return "grouping sets: " + list(n.Sets, func(set []int) string {
			return "(" + list(set, func(k int) string { return exprText(n.Keys[k].Expr) }) + ")"
		})
	case *logical.ProjectSet:
		return "each row of " + list(n.Functions, func(f *logical.TableFunction) string { return f.Name + "(" + exprList(f.Args) + ")" })
	case *logical.Watermark:
		return fmt.Sprintf("event time %s: up to %s late", columnOf(n.Input)(n.Column), time.Duration(n.Delay)*time.Microsecond)
	}
	return n.Describe() // a node that version 1 lacks: its id matches no stored state
}

var (
	joinNames   = [...]string{"inner", "left", "right", "full", "semi", "anti"}
	windowNames = [...]string{"tumble", "hop", "cumulate"}
)

func joinText(n *logical.Join) string {
	var on []string
	for i := range n.LeftKeys {
		on = append(on, exprText(n.LeftKeys[i])+" = "+exprText(n.RightKeys[i]))
	}
	s := joinNames[n.Kind] + " join on " + strings.Join(on, ", ")
	if n.Residual != nil {
		s += " if " + exprText(n.Residual)
	}
	if n.Lookup {
		s += " as of now"
	}
	return s
}

func sortText(n *logical.Sort) string {
	s := "take"
	if len(n.Keys) > 0 {
		s = "sort by " + orderText(n.Keys, columnOf(n.Input))
	}
	if n.Limit >= 0 {
		s += fmt.Sprintf(" limit %d", n.Limit)
	}
	if n.Offset > 0 {
		s += fmt.Sprintf(" offset %d", n.Offset)
	}
	return s
}

func orderText(keys []logical.SortKey, name func(int) string) string {
	return list(keys, func(k logical.SortKey) string {
		switch s := name(k.Column); {
		case k.Descending && k.NullsFirst:
			return s + " desc"
		case k.Descending:
			return s + " desc nulls last"
		case k.NullsFirst:
			return s + " nulls first"
		default:
			return s
		}
	})
}

func itemText(i logical.Item) string {
	if c, ok := i.Expr.(*logical.Column); ok && c.Name == i.Name {
		return exprText(c)
	}
	return exprText(i.Expr) + " as " + i.Name
}

func aggregateText(a *logical.AggregateCall) string {
	arg := "*"
	if c, ok := a.Arg.(*logical.Call); ok && c.Name == "pack" {
		arg = exprList(c.Args)
	} else if a.Arg != nil {
		arg = exprText(a.Arg)
	}
	if a.Distinct {
		arg = "distinct " + arg
	}
	if a.DirectArg != nil {
		arg += ", " + exprText(a.DirectArg)
	}
	s := a.Name + "(" + arg + prefixed(" order by ", orderText(a.OrderBy, func(i int) string { return fmt.Sprint(i + 1) })) + ")"
	if a.Filter != nil {
		s += " filter (where " + exprText(a.Filter) + ")"
	}
	return s
}

func exprText(e logical.Expr) string {
	switch e := e.(type) {
	case *logical.Column:
		return fmt.Sprintf("%s#%d", e.Name, e.Index)
	case *logical.Const:
		return constText(e)
	case *logical.Call:
		infix := e.Name == "and" || e.Name == "or" || strings.HasPrefix(e.Name, "is ") || e.Name[0] < 'a' || e.Name[0] > 'z'
		switch {
		case e.Name == "cast":
			return exprText(e.Args[0]) + "::" + e.DataType.String()
		case len(e.Args) == 2 && infix:
			return "(" + exprText(e.Args[0]) + " " + e.Name + " " + exprText(e.Args[1]) + ")"
		}
		return e.Name + "(" + exprList(e.Args) + ")"
	case *logical.Case:
		s := "case"
		for _, w := range e.When {
			s += " when " + exprText(w.If) + " then " + exprText(w.Then)
		}
		if e.Else != nil {
			s += " else " + exprText(e.Else)
		}
		return s + " end"
	}
	return e.String()
}

func constText(c *logical.Const) string {
	quoted := func(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }
	kind := c.DataType.Kind
	switch {
	case c.Null():
		return "null"
	case kind == 0:
		return quoted(c.Value.Texts[0])
	}
	s := c.Value.Text(c.DataType, 0)
	if kind == table.Bool || kind == table.Int32 || kind == table.Decimal && strings.Contains(s, ".") {
		return s
	}
	return c.DataType.String() + " " + quoted(s)
}
