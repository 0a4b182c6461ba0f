package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// maxEarlyLimit is the greatest number of rows that are worth sorting twice.
const maxEarlyLimit = 100_000

// materializeLate selects the rows of ORDER BY with LIMIT before the costly expressions and the left joins that the order
// does not depend on. The original operator stays, and sorts the few rows that remain.
//
// The columns of a table need no rule: the selection tells the scan at run time which rows can still win.
func materializeLate(root logical.Node) logical.Node {
	occurrences := map[parse.Place]int{} // The references to a CTE must stay equal, to choose the same rows among ties.
	for _, r := range nodesOf[*logical.Rank](root) {
		occurrences[r.Place]++
	}
	return rewriteNodes(root, func(n logical.Node) logical.Node {
		switch n := n.(type) {
		case *logical.Sort:
			if n.Limit > 0 && n.Limit <= maxEarlyLimit-n.Offset {
				n.Input = earlyLimit{n.Place, n.Keys, n.Limit + n.Offset}.apply(n.Input)
			}
		case *logical.Rank:
			if n.Name == "row_number" && len(n.Partition) == 0 && n.Limit > 0 && n.Limit <= maxEarlyLimit && occurrences[n.Place] == 1 {
				n.Input = earlyLimit{n.Place, n.Keys, n.Limit}.apply(n.Input)
			}
		}
		return n
	})
}

// earlyLimit describes the first rows in an order.
type earlyLimit struct {
	at    parse.Place
	order []logical.SortKey
	rows  int64
}

// apply returns a node that has at least the first rows of n.
func (l earlyLimit) apply(n logical.Node) logical.Node {
	if len(l.order) == 0 || isFileOrder(n, l.order) { // The scan stops early.
		return n
	}
	if scan, ok := belowFilters(n).(*logical.Scan); ok {
		if _, indexed := scan.Table.(keyedTable); indexed { // So it does if an index has the order.
			return n
		}
	}
	columns := references(n)
	keys := make([]logical.Expr, len(l.order))
	for i, k := range l.order {
		keys[i] = columns[k.Column]
	}
	return l.descend(n, keys, false)
}

// descend places the limit as low as possible, if it has then passed costly work. keys has the sort keys over n.
func (l earlyLimit) descend(n logical.Node, keys []logical.Expr, saves bool) logical.Node {
	switch n := n.(type) {
	case *logical.Project:
		if below, rest := substituted(keys, n.Items, func(logical.Expr) bool { return true }); rest == nil && !slices.ContainsFunc(below, callsUDF) {
			sorted := logical.ColumnsUsed(keys...)
			for i, item := range n.Items {
				saves = saves || !slices.Contains(sorted, i) && isCostly(item.Expr)
			}
			return &logical.Project{Input: l.descend(n.Input, below, saves), Items: n.Items}
		}
	case *logical.Join: // Each left row has at least one result.
		if _, right := splitSides(logical.ColumnsUsed(keys...), len(n.Left.Columns())); n.Kind == logical.Left && right == nil {
			j := *n
			j.Left = l.descend(n.Left, keys, saves || !isScalarSubquery(n))
			return &j
		}
	}
	if !saves || newEstimator(n).of(n).rows < max(manyRows, minReduction*float64(l.rows)) {
		return n
	}
	input := &logical.Project{Input: n, Items: logical.Identity(n.Columns())}
	rank := &logical.Rank{Place: l.at, Input: input, Name: "row_number", Keys: slices.Clone(l.order), Limit: l.rows, Unnumbered: true}
	for i, k := range keys {
		rank.Keys[i].Column = itemFor(input, k)
	}
	return &logical.Project{Input: rank, Items: logical.Identity(n.Columns())}
}

// itemFor returns the position of an expression in a projection, to which it is added if necessary.
func itemFor(p *logical.Project, e logical.Expr) int {
	if i := indexOfExpr(exprsOf(p.Items), e); i >= 0 {
		return i
	}
	p.Items = append(p.Items, logical.Item{Expr: e, Name: "key"})
	return len(p.Items) - 1
}

// isCostly reports whether an expression does more than simple arithmetic and comparisons.
func isCostly(e logical.Expr) (costly bool) {
	logical.Visit(e, func(e logical.Expr) {
		if c, ok := e.(*logical.Call); ok && !costly {
			simple := c.Name == "+" || c.Name == "-" || c.Name == "*" || c.Name == "coalesce" || withoutWidening(c) != e
			costly = !simple && !onlyCompares(&logical.Call{Name: c.Name, UDF: c.UDF})
		}
	})
	return costly
}
