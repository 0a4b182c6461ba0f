package physical

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// window is a transient Rank or Over. Its keys are value numbers, so that equal expressions match.
type window struct {
	op        *Operator
	partition []int
	order     []logical.SortKey
	// earlier is the window whose rows reach this one through filters and projections, if there is one.
	earlier *window
}

// windowOf returns nil unless o is a transient Rank or Over.
func windowOf(o *Operator) (w *window) {
	if o.Transient {
		w, _ = (&numbering{map[any]int{}}).lastWindow(o)
	}
	return w
}

// lastWindow returns the last window in the chain that ends with o, and the value numbers of the columns of o.
func (v *numbering) lastWindow(o *Operator) (w *window, values []int) {
	var partition []int
	var order []logical.SortKey
	switch n := o.Node.(type) {
	case *logical.Filter:
		return v.lastWindow(o.Inputs[0].From)
	case *logical.Project:
		w, input := v.lastWindow(o.Inputs[0].From)
		for _, item := range n.Items {
			if logical.Volatile(item.Expr) {
				values = append(values, v.fresh())
			} else {
				values = append(values, v.expr(item.Expr, input))
			}
		}
		return w, values
	case *logical.Rank:
		partition = n.Partition
		order = n.Keys
	case *logical.Over:
		partition = n.Partition
		order = n.Keys
	}
	if o.Transient && o.Kind != Sort {
		w = &window{op: o}
		w.earlier, values = v.lastWindow(o.Inputs[0].From)
		for _, c := range partition {
			w.partition = append(w.partition, values[c])
		}
		for _, k := range order {
			k.Column = values[k.Column]
			w.order = append(w.order, k)
		}
	}
	for range len(o.Columns()) - len(values) {
		values = append(values, v.fresh())
	}
	return w, values
}

// chained reports whether a window has no exchange of its own.
func (w *window) chained() bool {
	return w != nil && w.earlier != nil && w.op.Inputs[0].Exchange == Forward
}

// shareWindowExchanges removes the exchange before a window if that of an earlier one keeps each of its partitions together.
// With checkpoints, each window needs its exchange, because its state is divided by the key groups of its partitions.
func (p *Plan) shareWindowExchanges() {
	for _, o := range p.Operators {
		w := windowOf(o)
		if w == nil || w.earlier == nil {
			continue
		}
		first := w.earlier
		for first.chained() {
			first = first.earlier
		}
		keepsParallelism := (len(first.partition) > 0 || len(w.partition) == 0) && (o.Parallelism == 0 || first.op.Parallelism == 1)
		if keepsParallelism && subset(first.partition, w.partition) {
			o.Inputs[0].Exchange = Forward
		}
	}
}

// Presorted reports whether a Rank or an Over receives its rows from an earlier one, in the order of its window.
func (o *Operator) Presorted() bool { return windowOf(o).sortedBy() != nil }

// sortedBy returns the earlier window whose sort serves w, or nil.
func (w *window) sortedBy() *window {
	if !w.chained() || w.breaksTies() {
		return nil
	}
	by := cmp.Or(w.earlier.sortedBy(), w.earlier)
	mayHash := by.op.Kind == Over && len(by.order) == 0
	if mayHash || !subset(by.partition, w.partition) || !subset(w.partition, by.partition) ||
		!slices.Equal(w.order, by.order[:min(len(w.order), len(by.order))]) {
		return nil
	}
	return by
}

// breaksTies reports whether the window may have peers that row_number must order by their other columns.
func (w *window) breaksTies() bool {
	n, ok := w.op.Node.(*logical.Rank)
	if !ok || n.Name != "row_number" {
		return false
	}
	columns := slices.Clone(n.Partition)
	for _, k := range n.Keys {
		columns = append(columns, k.Column)
	}
	return !w.op.Inputs[0].From.Unique(columns)
}
