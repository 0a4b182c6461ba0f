package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// orderWindows makes a sink whose key does not identify the window end with the latest window of each key.
//
// If the watermark still applies to the window at the sink, a [logical.WindowOrder] sorts the rows of each key. After a
// regular join or a retracting operator, rows of any window may arrive at any time, so a Top-1 by window selects the rows
// of the latest one instead.
func orderWindows(root logical.Node, o *Options) (logical.Node, error) {
	if len(o.SinkKey) == 0 {
		return root, nil
	}
	w := traceWindow(root)
	if !w.grouped || slices.ContainsFunc(w.columns, func(c int) bool { return slices.Contains(o.SinkKey, c) }) {
		return root, nil
	}
	var key []logical.Expr
	columns := logical.Identity(root.Columns())
	for _, c := range o.SinkKey {
		key = append(key, columns[c].Expr)
	}
	if ordered, err := sortWindows(root, key); ordered != nil || err != nil {
		return ordered, err
	}
	if !o.SinkRetracts {
		return root, nil
	}
	return firstColumns(&logical.Rank{Input: w.node, Name: "rank", Partition: o.SinkKey, Limit: 1, Unnumbered: true,
		Keys: []logical.SortKey{{Column: w.columns[0], Descending: true}}}, len(columns)), nil
}

// sortWindows adds a WindowOrder to a plan, or returns nil if the watermark does not apply to its windows. The node goes
// below the final projections and filters, so that editing them does not affect its state.
func sortWindows(n logical.Node, key []logical.Expr) (logical.Node, error) {
	below, passes := slices.Clone(key), false
	switch n := n.(type) {
	case *logical.Project:
		for i, k := range key {
			below[i] = logical.Substitute(k, n.Items)
		}
		passes = !slices.ContainsFunc(below, logical.Volatile)
	case *logical.Filter: // It may guard a key against an error.
		passes = !slices.ContainsFunc(key, func(k logical.Expr) bool { return !isWidenedColumn(k) })
	}
	if passes {
		in, err := sortWindows(*n.Children()[0], below)
		if in == nil {
			return nil, err
		}
		return logical.MapInputs(n, func(logical.Node) logical.Node { return in }), nil
	}
	w := traceWindow(n)
	a, err := logical.Analyze(w.node)
	if err != nil {
		return nil, err
	}
	for _, c := range slices.Backward(w.columns) {
		if lag, ok := a.Of(w.node).WatermarkLag(c); ok && !a.Of(w.node).Retracting {
			return firstColumns(&logical.WindowOrder{Input: w.node, Key: key, Column: c, Lag: lag}, len(n.Columns())), nil
		}
	}
	return nil, nil
}

// isWidenedColumn reports whether an expression is a constant or a column, possibly with a cast that cannot fail.
func isWidenedColumn(e logical.Expr) bool {
	if c, ok := e.(*logical.Call); ok && c.Name == "cast" {
		from, to := c.Args[0].Type().Kind, c.DataType.Kind
		return (to == table.Text || to == table.Int64 && (from == table.Int32 || from == table.Int16)) && isWidenedColumn(c.Args[0])
	}
	_, isColumn := e.(*logical.Column)
	return isColumn || logical.IsConst(e)
}

func firstColumns(n logical.Node, width int) logical.Node {
	if columns := logical.Identity(n.Columns()); len(columns) > width {
		return &logical.Project{Input: n, Items: columns[:width]}
	}
	return n
}

// windowTrace locates the window of each row in the output of a node.
type windowTrace struct {
	// node is the traced node, or a copy with one more column at the end if none of its own has the window.
	node logical.Node
	// columns identify the window, and grow with it. There are none if the rows belong to no window.
	columns []int
	// grouped reports that an operator has computed results for each window. Only then is a column added.
	grouped bool
}

func traceWindow(n logical.Node) windowTrace {
	none := windowTrace{node: n}
	switch n := n.(type) {
	case *logical.TimeWindow:
		start := len(n.Input.Columns())
		if n.Kind == logical.Cumulate { // Its windows share their start.
			return windowTrace{node: n, columns: []int{start + 1, start + 2}}
		}
		return windowTrace{node: n, columns: []int{start, start + 1, start + 2}}
	case *logical.SessionWindow:
		start := len(n.Input.Columns())
		return windowTrace{node: n, columns: []int{start, start + 1, start + 2}}
	case *logical.Project:
		return traceProject(n)
	case *logical.Aggregate:
		return windowTrace{node: n, columns: itemsOf(n.Keys, traceWindow(n.Input).columns)}.groupedIfAny()
	case *logical.Rank:
		return tracePartition(n, n.Input, n.Partition)
	case *logical.Over:
		return tracePartition(n, n.Input, n.Partition)
	case *logical.Expand:
		in := traceWindow(n.Input)
		for _, k := range itemsOf(n.Keys, in.columns) {
			if !slices.ContainsFunc(n.Sets, func(set []int) bool { return !slices.Contains(set, k) }) {
				none.columns = append(none.columns, len(n.Input.Columns())+k)
			}
		}
	case *logical.Union:
		return traceUnion(n)
	case *logical.Join:
		return traceJoin(n)
	case *logical.Filter, *logical.ExtremumFilter, *logical.TemporalFilter, *logical.ProjectSet, *logical.MaterializeExprs,
		*logical.TemporalJoin, *logical.CurrentWatermark, *logical.TableLookup:
		return traceThrough(n, 0, traceWindow(*n.Children()[0]))
	}
	return none
}

func (w windowTrace) groupedIfAny() windowTrace {
	w.grouped = len(w.columns) > 0
	return w
}

// itemsOf returns the indexes of the items that are one of the columns, plus or minus a constant.
func itemsOf(items []logical.Item, columns []int) (found []int) {
	for i, item := range items {
		if c, _, ok := logical.ColumnOffset(item.Expr); ok && slices.Contains(columns, c) {
			found = append(found, i)
		}
	}
	return found
}

func traceProject(n *logical.Project) windowTrace {
	in := traceWindow(n.Input)
	if columns := itemsOf(n.Items, in.columns); len(columns) > 0 || !in.grouped {
		return windowTrace{n, columns, in.grouped}
	}
	window := logical.Identity(in.node.Columns())[in.columns[len(in.columns)-1]]
	return windowTrace{&logical.Project{Input: in.node, Items: append(slices.Clone(n.Items), window)}, []int{len(n.Items)}, true}
}

// tracePartition traces a window Top-N or a window function. One that ranks several windows together ends the trace.
func tracePartition(n, input logical.Node, partition []int) windowTrace {
	columns := slices.DeleteFunc(traceWindow(input).columns, func(c int) bool { return !slices.Contains(partition, c) })
	return windowTrace{node: n, columns: columns}.groupedIfAny()
}

func traceUnion(n *logical.Union) windowTrace {
	var inputs []windowTrace
	for _, in := range n.Inputs {
		w := traceWindow(in)
		if len(w.columns) == 0 {
			return windowTrace{node: n}
		}
		inputs = append(inputs, w)
	}
	width := len(n.Columns())
	common := slices.DeleteFunc(slices.Clone(inputs[0].columns), func(c int) bool {
		return c == width || slices.ContainsFunc(inputs, func(w windowTrace) bool { return !slices.Contains(w.columns, c) })
	})
	grouped := !slices.ContainsFunc(inputs, func(w windowTrace) bool { return !w.grouped })
	if len(common) > 0 || !grouped {
		return windowTrace{n, common, grouped && len(common) > 0}
	}
	out := &logical.Union{}
	for _, w := range inputs {
		items := logical.Identity(w.node.Columns())
		out.Inputs = append(out.Inputs,
			&logical.Project{Input: w.node, Items: append(items[:width:width], items[w.columns[len(w.columns)-1]])})
	}
	return windowTrace{out, []int{width}, true}
}

func traceJoin(n *logical.Join) windowTrace {
	sides, width := [2]windowTrace{traceWindow(n.Left), traceWindow(n.Right)}, len(n.Left.Columns())
	var keys [2][]int // the columns of both sides' windows that the join equates
	for i := range n.LeftKeys {
		left, _, leftOK := logical.ColumnOffset(n.LeftKeys[i])
		right, _, rightOK := logical.ColumnOffset(n.RightKeys[i])
		if leftOK && rightOK && slices.Contains(sides[0].columns, left) && slices.Contains(sides[1].columns, right) {
			keys[0], keys[1] = append(keys[0], left), append(keys[1], width+right)
		}
	}
	hasRight := n.Kind != logical.Semi && n.Kind != logical.Anti
	switch {
	case keys[0] == nil:
	case n.Kind == logical.Full:
		items := logical.Identity(n.Columns())
		left, right := items[keys[0][0]], items[keys[1][0]]
		left.Expr = &logical.Call{Name: "coalesce", Args: []logical.Expr{left.Expr, right.Expr}, DataType: left.Type()}
		return windowTrace{&logical.Project{Input: n, Items: append(items, left)}, []int{len(items)}, true}
	case n.Kind == logical.Inner:
		return windowTrace{n, slices.Concat(keys[0], keys[1]), true}
	case n.Kind == logical.Right:
		return windowTrace{n, keys[1], true}
	default:
		return windowTrace{n, keys[0], true}
	}
	preservedRight := n.Kind == logical.Right && len(sides[1].columns) > 0 && sides[0].grouped == sides[1].grouped
	if len(sides[0].columns) == 0 || !sides[0].grouped && sides[1].grouped || preservedRight {
		if hasRight {
			return traceThrough(n, 1, sides[1])
		}
	}
	return traceThrough(n, 0, sides[0])
}

// traceThrough continues the trace of one input through a node whose output starts with the columns of its inputs.
func traceThrough(n logical.Node, side int, in windowTrace) windowTrace {
	input, offset := *n.Children()[side], 0
	if side == 1 {
		offset = len((*n.Children()[0]).Columns())
	}
	if in.node == input {
		out := windowTrace{node: n, grouped: in.grouped}
		for _, c := range in.columns {
			out.columns = append(out.columns, offset+c)
		}
		return out
	}
	added := offset + len(input.Columns())
	wider := logical.MapInputs(n, func(in logical.Node) logical.Node { return in })
	*wider.Children()[side] = in.node
	if j, ok := wider.(*logical.Join); ok && side == 0 && j.Residual != nil {
		positions := map[int]int{}
		for _, c := range logical.ColumnsOf(j.Residual) {
			positions[c] = c
			if c >= added {
				positions[c]++
			}
		}
		j.Residual = logical.Remap(j.Residual, positions)
	}
	items := logical.Identity(wider.Columns())
	items = slices.Concat(items[:added], items[added+1:], items[added:added+1])
	return windowTrace{&logical.Project{Input: wider, Items: items}, []int{len(items) - 1}, true}
}
