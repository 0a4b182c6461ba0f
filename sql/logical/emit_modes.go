package logical

import "slices"

// WatermarkKey is a grouping, partition or join key that the watermark applies to.
type WatermarkKey struct {
	// Key is the index among the operator's keys.
	Key int
	// Lag is the number of microseconds by which the watermark must have passed a key before it is complete.
	Lag int64
}

// watermarkKey is a WatermarkKey with the description of its values.
type watermarkKey struct {
	key int
	watermarkColumn
}

// ChooseEmitModes decides when each aggregation, rank, window function and join of a plan emits its results, and sets
// the fields of the nodes in place.
//
// An operator closes on the keys that are window bounds, or that can be neither late nor NULL: it emits the result of a
// key once, when the watermark has passed it, and then deletes its state. On any other time column it must not close,
// because it would drop rows that the batch query returns.
func ChooseEmitModes(root Node) {
	prepare(root, func(a *Analysis, n Node) {
		setWindowKeys(n, a.selectKeys(n, func(k watermarkKey) bool { return k.closes }))
		switch n := n.(type) {
		case *Rank:
			n.KeepFirst = len(n.WindowKeys) == 0 && !a.of[n.Input].Retracting && n.followsArrival()
		case *Join: // An input that closes its windows retracts nothing after all.
			n.RetractsLookups = n.RetractsLookups && a.of[n.Left].Retracting
		case *Over:
			a.chooseTimeOrder(n)
		case *MatchRecognize:
			n.Order = a.TimeOrderOf(n.Input, n.Keys)
		}
	})
}

// CloseOnEventTime is [ChooseEmitModes] for plans of version 1, in which operators close on every watermark key.
func CloseOnEventTime(root Node) {
	prepare(root, func(a *Analysis, n Node) { setWindowKeys(n, a.WatermarkKeys(n)) })
}

// prepare calls f for each node with an unbounded result, inputs first. It stops at a node that cannot run over its
// input, for which [Analyze] returns the error.
func prepare(root Node, f func(*Analysis, Node)) {
	a := newAnalysis()
	a.prepare = func(n Node) { f(a, n) }
	_, _ = a.add(root)
}

func setWindowKeys(n Node, keys []WatermarkKey) {
	switch n := n.(type) {
	case *Aggregate:
		n.WindowKeys = keys
	case *Rank:
		n.WindowKeys = keys
	case *Over:
		n.WindowKeys = keys
	case *Join:
		n.WindowKeys = keys
	}
}

// followsArrival reports whether numbering the rows of a partition as they arrive satisfies the order: the sort keys
// are constant within a partition, except for an ascending processing time, or the input is sorted by them.
func (n *Rank) followsArrival() bool {
	if s, ok := n.Input.(*TimeSort); ok && slices.Equal(s.Keys, n.Keys) && slices.Equal(s.Partition, n.Partition) {
		return true
	}
	return n.Name == "row_number" && !slices.ContainsFunc(n.Keys, func(k SortKey) bool {
		return !slices.Contains(n.Partition, k.Column) && (k.Descending || !isProcessingTime(n.Input, k.Column))
	})
}

// isProcessingTime reports whether a column has the time at which its rows were processed, with no buffering since.
func isProcessingTime(n Node, column int) bool {
	switch n := n.(type) {
	case *Filter, *Watermark:
		return isProcessingTime(*n.Children()[0], column)
	case *Project:
		if c, ok := n.Items[column].Expr.(*Column); ok {
			return isProcessingTime(n.Input, c.Index)
		}
		return IsClock(n.Items[column].Expr)
	}
	return false
}

// WatermarkKeys returns the keys of an [Aggregate], [Rank], [Over] or [Join] that the watermark applies to, whether or
// not the operator closes on them.
func (a *Analysis) WatermarkKeys(n Node) []WatermarkKey {
	return a.selectKeys(n, func(watermarkKey) bool { return true })
}

func (a *Analysis) selectKeys(n Node, selected func(watermarkKey) bool) (keys []WatermarkKey) {
	for _, k := range a.watermarkKeys(n) {
		if selected(k) {
			keys = append(keys, WatermarkKey{k.key, k.lag})
		}
	}
	return keys
}

func (a *Analysis) watermarkKeys(n Node) (keys []watermarkKey) {
	partitionKeys := func(input Node, partition []int) {
		for i, column := range partition {
			if w, ok := a.of[input].watermarks[column]; ok {
				keys = append(keys, watermarkKey{i, w})
			}
		}
	}
	switch n := n.(type) {
	case *Aggregate:
		for i, k := range n.Keys {
			if w, ok := a.of[n.Input].watermarkOf(k.Expr); ok {
				keys = append(keys, watermarkKey{i, w})
			}
		}
	case *Rank:
		partitionKeys(n.Input, n.Partition)
	case *Over:
		partitionKeys(n.Input, n.Partition)
	case *Join:
		if s := a.JoinStrategy(n); s.BuildSide >= 0 || s.Interval != nil {
			return nil
		}
		for i := range n.LeftKeys {
			left, leftOK := a.of[n.Left].watermarkOf(n.LeftKeys[i])
			right, rightOK := a.of[n.Right].watermarkOf(n.RightKeys[i])
			if leftOK && rightOK {
				keys = append(keys, watermarkKey{i, left.merge(right)})
			}
		}
	}
	return keys
}

// outputKeys returns the keys of an operator that the watermark still applies to in its output.
//
// An operator that closes delays its rows until their window is complete, so only the window keys remain. One that does
// not close changes its output for a key only when an input row with that key arrives, so all its watermark keys
// remain.
func (a *Analysis) outputKeys(n Node, windowKeys []WatermarkKey) (keys []watermarkKey) {
	if len(windowKeys) == 0 {
		return a.watermarkKeys(n)
	}
	for _, k := range windowKeys {
		keys = append(keys, watermarkKey{k.Key, watermarkColumn{lag: k.Lag, closes: true}})
	}
	return keys
}
