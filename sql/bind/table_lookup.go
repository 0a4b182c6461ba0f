package bind

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// WarningCatalog is a catalog that shows warnings to the user.
type WarningCatalog interface {
	// WarnOnce shows a text unless it was shown before. A statement is bound several times.
	WarnOnce(text string)
}

// projectedScan returns the scan below some projections, and the columns of n as expressions over it. The scan is nil if n
// does anything else.
func projectedScan(n logical.Node) (*logical.Scan, []logical.Item) {
	items := logical.Identity(n.Columns())
	for p, ok := n.(*logical.Project); ok; p, ok = n.(*logical.Project) {
		for i := range items {
			items[i].Expr = logical.Substitute(items[i].Expr, p.Items)
		}
		n = p.Input
	}
	scan, _ := n.(*logical.Scan)
	return scan, items
}

// isLookupTable reports whether the right side of a processing-time join is read while the job runs. It warns about an
// external table that is read only once.
func (p *binder) isLookupTable(t *parse.Table, right logical.Node) bool {
	direct, _ := projectedScan(right)
	var external logical.LookupTable
	logical.Walk(right, func(n logical.Node) {
		if scan, ok := n.(*logical.Scan); ok && external == nil {
			external, _ = scan.Table.(logical.LookupTable)
		}
	})
	if external == nil || logical.HasUnboundedInput(right) {
		return false
	}
	c, warns := p.catalog.(WarningCatalog)
	is := direct != nil && external.IsLookup()
	if warns && !is {
		c.WarnOnce(fmt.Sprintf("%s is read once, so the join does not see later changes; to see them, join directly with a table "+
			"that has the option 'lookup.cache'", cmp.Or(t.Path, logical.WrittenName(t.Name...))))
	}
	return is
}

// joinLookup binds an ordinary join, and then replaces it.
func (p *binder) joinLookup(f *parse.Join, left, right logical.Node, ls, rs *scope) (logical.Node, *scope, error) {
	kind := joinKinds[f.Kind]
	if kind != logical.Inner && kind != logical.Left || slices.ContainsFunc(splitAnd(f.On), parse.HasQuery) {
		return nil, nil, parse.Errorf(f.Place, f.Kind, "is not supported in a lookup join").Instead("write JOIN or LEFT JOIN, without a subquery in ON").
			WithState(parse.FeatureNotSupported)
	}
	root, s, err := p.joinBound(f, left, right, ls, rs, true)
	if err != nil {
		return nil, nil, err
	}
	at := &root
	for len((*at).Children()) == 1 {
		at = (*at).Children()[0]
	}
	j := (*at).(*logical.Join)
	var residual []logical.Expr
	if j.Residual != nil {
		residual = logical.Conjuncts(j.Residual)
	}
	for filter, ok := j.Right.(*logical.Filter); ok; filter, ok = filter.Input.(*logical.Filter) {
		residual = slices.Insert(residual, 0, logical.Shift(filter.Predicate, len(ls.names)))
	}
	scan, items := projectedScan(right)
	*at = &logical.TableLookup{Place: f.Place, Input: left, Table: scan, Items: items, LeftKeys: j.LeftKeys, RightKeys: j.RightKeys,
		Residual: logical.And(residual), Outer: kind == logical.Left}
	return root, s, nil
}
