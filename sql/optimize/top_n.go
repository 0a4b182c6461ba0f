package optimize

import "github.com/weirflow/weir/sql/logical"

// sortToTopN turns ORDER BY with LIMIT over unbounded input into a Top-N, which emits the first rows so far and
// retracts them when other rows displace them.
func sortToTopN(n logical.Node) logical.Node {
	s, ok := n.(*logical.Sort)
	if !ok || len(s.Keys) == 0 || s.Limit < 0 || !logical.HasUnboundedInput(s.Input) {
		return n
	}
	r := &logical.Rank{Place: s.Place, Input: s.Input, Name: "row_number", Keys: s.Keys, Limit: s.Limit + s.Offset,
		Unnumbered: s.Offset == 0}
	columns := logical.Identity(r.Columns())
	var out logical.Node = r
	if s.Offset > 0 {
		number := columns[len(columns)-1].Expr
		out = &logical.Filter{Input: r, Predicate: logical.BoolCall(s.Place, ">", number, logical.Bigint(s.Place, s.Offset))}
	}
	return &logical.Project{Input: out, Items: columns[:s.Visible]}
}
