package bind

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// joinNearest binds an ASOF JOIN, which joins each left row with the nearest right row that satisfies an inequality.
//
// The right rows divide the values of each key into intervals, so it is an ordinary join with the row whose interval contains the left
// value. Joining with all rows that satisfy the inequality, and ranking these, would store a quadratic number of pairs.
func (p *binder) joinNearest(f *parse.Join, left, right logical.Node, ls, rs *scope) (logical.Node, *scope, error) {
	if err := checkUniqueAlias(f.Right, ls, rs); err != nil {
		return nil, nil, err
	}
	j := &logical.Join{Place: f.Place, Kind: joinKinds[f.Kind], Left: left, Right: right}
	s := p.open(&scope{names: append(slices.Clone(ls.names), rs.names...), clause: "ON"})
	q, err := nearestCondition(f, j, s)
	if err != nil {
		return nil, nil, err
	}
	visible, width := j.Columns(), len(left.Columns())
	for i := range s.names {
		s.names[i].Column.Optional = visible[i].Optional
	}
	j.Right = withIntervals(f.Place, right, j.RightKeys, q)
	columns := logical.Identity(j.Right.Columns())
	for i := range j.RightKeys {
		j.RightKeys[i] = columns[len(right.Columns())+i].Expr
	}
	if len(j.LeftKeys) == 0 {
		j.LeftKeys, j.RightKeys = logical.ConstantKey(), logical.ConstantKey()
	}
	own := logical.Shift(columns[len(columns)-2].Expr, width)
	next := logical.Shift(columns[len(columns)-1].Expr, width)
	op := map[bool]string{true: ">", false: "<"}[q.Upper] + map[bool]string{true: "", false: "="}[q.Strict]
	nextMatches := &logical.Call{Place: f.Place, Name: "coalesce", DataType: table.Bool.Of(), Args: []logical.Expr{
		logical.BoolCall(f.Place, op, q.Left, next), &logical.Const{Value: table.Vector{Bools: []bool{false}}, DataType: table.Bool.Of()}}}
	n := addResidual(j, []logical.Expr{logical.BoolCall(f.Place, op, q.Left, own), logical.BoolCall(f.Place, "not", nextMatches)}, width)
	return &logical.Project{Input: n, Items: logical.Identity(n.Columns())[:len(visible)]}, s, nil
}

// nearestCondition adds the equalities of an ASOF JOIN to j, and returns its inequality.
func nearestCondition(f *parse.Join, j *logical.Join, s *scope) (q logical.Inequality, _ error) {
	invalid := parse.Errorf(f.Place, "asof", "needs an ON clause with one inequality between the tables, and otherwise only equalities").
		Instead("write ON a.key = b.key AND a.at >= b.at, and move other conditions to WHERE or into a subquery").WithState(parse.FeatureNotSupported)
	if f.On == nil || parse.HasQuery(f.On) {
		return q, invalid
	}
	on, err := s.condition(f.On, "ON")
	if err != nil {
		return q, err
	}
	for _, c := range logical.Conjuncts(on) {
		if l, r := equalityOperands(c, len(j.Left.Columns())); l != nil {
			if err := addEquality(j, l, r); err != nil {
				return q, err
			}
		} else if found, ok := j.InequalityOf(c); ok && q.Left == nil {
			q = found
		} else {
			return q, invalid
		}
	}
	if q.Left == nil {
		return q, invalid
	}
	return q, nil
}

// withIntervals returns one right row for each key and value of the inequality. It appends the keys, the value, and the adjacent value
// that is nearer to any left value which matches both.
func withIntervals(at parse.Place, right logical.Node, keys []logical.Expr, q logical.Inequality) logical.Node {
	p := &logical.Project{Input: right, Items: logical.Identity(right.Columns())}
	first := &logical.Rank{Place: at, Input: p, Name: "row_number", Limit: 1, Unnumbered: true}
	for i, item := range p.Items { // The choice among equally near rows does not depend on their arrival.
		if !lacksOrder(item.Type()) {
			first.Keys = append(first.Keys, logical.SortKey{Column: i})
		}
	}
	for _, e := range append(slices.Clone(keys), q.Right) {
		first.Partition = append(first.Partition, len(p.Items))
		p.Items = append(p.Items, logical.Item{Expr: e, Name: "key"})
	}
	value := len(p.Items) - 1
	adjacent := &logical.WindowFunction{Place: at, Name: map[bool]string{true: "lag", false: "lead"}[q.Upper], Args: []int{value}, DataType: q.Right.Type(),
		Frame: logical.Frame{Kind: "range", From: logical.FrameBound{Unbounded: true, Column: -1}, To: logical.FrameBound{Column: -1}}}
	// A descending order is never a time order, in which a row would wait for the next one.
	return &logical.Over{Place: at, Input: &logical.Project{Input: first, Items: logical.Identity(p.Columns())}, Recompute: true,
		Partition: slices.Clone(first.Partition[:len(keys)]), Keys: []logical.SortKey{{Column: value, Descending: true}},
		Functions: []*logical.WindowFunction{adjacent}}
}
