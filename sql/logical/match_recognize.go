package logical

import (
	"strings"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/pattern"
	"github.com/weirflow/weir/table"
)

// MatchRecognize finds a row pattern in each ordered partition, and produces a row for each match: the partition keys,
// followed by the measures.
type MatchRecognize struct {
	parse.Place
	Input     Node
	Partition []int
	Keys      []SortKey
	// Order is NoTimeOrder for a bounded input.
	Order   TimeOrder
	Pattern pattern.Pattern
	// Values are what a match reads from its rows. They are the columns of Variables and Measures.
	Values []MatchValue
	// Variables has the name and the condition of each pattern variable.
	Variables []Item
	Measures  []Item
}

// AnyVariable is the universal pattern variable, to which all rows of a match are mapped.
const AnyVariable = -1

// MaxNavigation is the greatest offset of FIRST, LAST and PREV.
const MaxNavigation = 100

// MatchValue is a navigation or an aggregate over the rows that are mapped to a pattern variable. Its expressions are
// over the columns of the input.
type MatchValue struct {
	Variable int
	// Aggregate is nil for a navigation, which the other fields describe.
	Aggregate *AggregateCall
	Arg       Expr
	// First counts Offset from the variable's first row, instead of back from its last.
	First  bool
	Offset int
	// Previous moves back from that row by a number of rows of the partition.
	Previous int
}

// Type returns the type of the value.
func (v MatchValue) Type() table.Type {
	if v.Aggregate != nil {
		return v.Aggregate.DataType
	}
	return v.Arg.Type()
}

// IsLatest reports whether the value depends only on the last row of a match, if that is mapped to the given variable.
func (v MatchValue) IsLatest(variable int) bool {
	return v.Aggregate == nil && !v.First && v.Offset == 0 && (v.Variable == variable || v.Variable == AnyVariable)
}

// ValueColumns returns a column for each of the values.
func (n *MatchRecognize) ValueColumns() (columns []table.Column) {
	for _, v := range n.Values {
		columns = append(columns, table.Column{Name: "value", Type: v.Type(), Optional: true})
	}
	return columns
}

// History returns how many preceding rows of the partition PREV reads.
func (n *MatchRecognize) History() (rows int) {
	for _, v := range n.Values {
		rows = max(rows, v.Previous)
	}
	return rows
}

// Columns returns the partition keys, followed by the measures.
func (n *MatchRecognize) Columns() (columns []table.Column) {
	input := n.Input.Columns()
	for _, c := range n.Partition {
		columns = append(columns, input[c])
	}
	return append(columns, itemColumns(n.Measures)...)
}

// Children returns the input.
func (n *MatchRecognize) Children() []*Node { return []*Node{&n.Input} }

// Describe implements [Node].
func (n *MatchRecognize) Describe() string {
	var terms []string
	for _, t := range n.Pattern.Terms {
		terms = append(terms, n.Variables[t.Variable].Name+t.Quantifier.String())
	}
	s := "MatchRecognize" + argument("pattern", strings.Join(terms, " "))
	if n.Pattern.Within > 0 {
		s += durationArgument("within", n.Pattern.Within)
	}
	return s + columnArgument("partition", n.Input, n.Partition...) + orderArgument(n.Input, n.Keys) + n.Order.argument()
}

// matchProperties returns the properties of the matches in a stream. The watermark applies to the time of their last
// rows. A match may wait for a preferred one to fail, which only WITHIN bounds.
func matchProperties(n *MatchRecognize, in Properties) (Properties, error) {
	if n.Order == NoTimeOrder {
		return in, errNoTimeOrder(n.Place, "match_recognize", in)
	}
	out := Properties{watermarks: watermarkColumns{}}
	time := n.Keys[0].Column
	for i, m := range n.Measures {
		c, ok := m.Expr.(*Column)
		if !ok || n.Order != EventTime {
			continue
		}
		v := n.Values[c.Index]
		if arg, ok := v.Arg.(*Column); ok && arg.Index == time && v.IsLatest(AnyVariable) && v.Previous == 0 {
			out.watermarks[len(n.Partition)+i] = watermarkColumn{lag: in.watermarks[time].lag + n.Pattern.MaxDelay()}
		}
	}
	return out, nil
}
