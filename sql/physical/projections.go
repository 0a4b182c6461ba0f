package physical

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// removeProjections removes what the views of tables, watermarks and shared sub-plans leave behind. A projection that
// only selects columns is merged with a projection below it, and is dropped if it changes nothing.
func (p *Plan) removeProjections() {
	consumers := map[*Operator]int{}
	last := map[*Operator]bool{}
	for _, o := range p.Operators {
		for _, in := range o.Inputs {
			consumers[in.From]++
			last[in.From] = last[in.From] || o.Kind == SinkKind
		}
	}
	replaced := map[*Operator]*Operator{}
	for _, o := range p.Operators {
		for i, in := range o.Inputs {
			if r := replaced[in.From]; r != nil {
				o.Inputs[i].From = r
			}
		}
		project, ok := o.Node.(*logical.Project)
		if !ok {
			continue
		}
		if in := o.Inputs[0].From; in.Kind == Project && consumers[in] == 1 {
			if merged := mergeProjections(project, in.Node.(*logical.Project)); merged != nil {
				project, o.Node, o.Inputs, replaced[in] = merged, merged, in.Inputs, o
			}
		}
		// The last projection stays, because the metrics of sources and sinks count chunks instead of rows.
		if in := o.Inputs[0].From; isIdentity(project) && !last[o] {
			replaced[o] = in
			consumers[in] = consumers[in] + consumers[o] - 1
			in.addWatermarks(o.Watermarks)
		}
	}
	p.Operators = slices.DeleteFunc(p.Operators, func(o *Operator) bool { return replaced[o] != nil })
}

// mergeProjections returns one projection for two, or nil unless the upper one only selects distinct columns.
func mergeProjections(upper, lower *logical.Project) *logical.Project {
	merged := &logical.Project{Input: lower.Input}
	used := make([]bool, len(lower.Items))
	for _, item := range upper.Items {
		c, ok := item.Expr.(*logical.Column)
		if !ok || used[c.Index] {
			return nil
		}
		merged.Items = append(merged.Items, logical.Item{Expr: lower.Items[c.Index].Expr, Name: item.Name})
		used[c.Index] = true
	}
	if !sameColumns(merged, upper) {
		return nil
	}
	return merged
}

func isIdentity(p *logical.Project) bool {
	for i, item := range p.Items {
		if c, ok := item.Expr.(*logical.Column); !ok || c.Index != i {
			return false
		}
	}
	return sameColumns(p, p.Input)
}

func sameColumns(a, b logical.Node) bool {
	return slices.EqualFunc(a.Columns(), b.Columns(), func(a, b table.Column) bool {
		return a.Name == b.Name && a.Type.Equal(b.Type) && a.Optional == b.Optional
	})
}

func (p *Properties) addWatermarks(more []Watermark) {
	for _, w := range more {
		if i, known := slices.BinarySearchFunc(p.Watermarks, w, func(a, b Watermark) int { return a.Column - b.Column }); !known {
			p.Watermarks = slices.Insert(slices.Clip(p.Watermarks), i, w)
		}
	}
}
