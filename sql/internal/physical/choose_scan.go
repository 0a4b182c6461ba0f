package physical

import (
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
)

// watermark makes the table scan below a watermark node generate the watermarks, because only the source can track
// the event time of each split.
func (b *builder) watermark(n *logical.Watermark) (*Operator, error) {
	scan, at := n.Source()
	if scan == nil {
		return nil, parse.Errorf(n.Place, "", "the event time is computed from several tables, which have no common watermark")
	}
	o, err := b.node(n.Input)
	if err != nil {
		return nil, err
	}
	if source := b.built[scan]; source.EventTime == nil {
		source.EventTime = &EventTime{Expr: at, Delay: n.Delay}
	}
	o.setStreamProperties(b.analysis.Of(n))
	return o, nil
}

// filtersInScan reports whether a node is a filter that its table evaluates while it reads.
func (b *builder) filtersInScan(n logical.Node) bool {
	f, ok := n.(*logical.Filter)
	if !ok || !b.transient() {
		return false
	}
	scan, ok := f.Input.(*logical.Scan)
	if !ok {
		return false
	}
	t, ok := scan.Table.(interface{ Sifts() bool })
	return ok && t.Sifts()
}

// filteredScan adds a table scan that evaluates a filter. wanted are the columns that are used downstream.
func (b *builder) filteredScan(n *logical.Filter, wanted []int) (*Operator, error) {
	o, err := b.operator(TableScan, n.Input, Forward)
	if err != nil {
		return nil, err
	}
	o.Filter, o.Wanted = n.Predicate, wanted
	return b.add(o, n.Input), nil
}

// project adds a projection. A filtering scan below it does not decode the columns that only the filter needs.
func (b *builder) project(n *logical.Project) (*Operator, error) {
	if !b.filtersInScan(n.Input) {
		return b.simple(Project, n, Forward)
	}
	var wanted []int
	for _, item := range n.Items {
		wanted = append(wanted, logical.ColumnsOf(item.Expr)...)
	}
	scan := b.built[n.Input]
	if scan == nil || b.legacy != nil {
		var err error
		if scan, err = b.filteredScan(n.Input.(*logical.Filter), nil); err != nil {
			return nil, err
		}
		b.built[n.Input] = scan
	}
	scan.Wanted = logical.UnionOf(scan.Wanted, wanted)
	spec := withChildren(n, []logical.Node{&Row{scan.Columns()}})
	return b.add(&Operator{Kind: Project, Node: spec, Inputs: []Input{{scan, Forward}}}, n), nil
}
