package commitgroup

// Reference is a foreign key between the tables of two sinks, which are identified by their indexes.
type Reference struct {
	Child, Parent int
	// Deferrable indicates that the key is not checked before the end of the transaction.
	Deferrable bool
}

// Turn is the position of a sink in a transaction. The zero value is that of a sink whose table has no foreign key to or
// from the others.
type Turn struct {
	Index int
	// Refers indicates that the table is the child of another table of the transaction, and Referenced that it is a parent.
	Refers, Referenced bool
	// Rest writes the sinks that have not had their turn. A parent calls it between its upserts and its deletions.
	Rest func() error
}

// Write calls write once for each of n sinks: parents before their children, and otherwise in the order of the indexes.
// A cycle is broken at a deferrable key if it has one. The error is an [Error] with the index of the sink that failed.
func Write(n int, references []Reference, write func(Turn) error) error {
	turns := make([]Turn, n)
	parents := make([][]int, n)
	for _, deferrable := range []bool{false, true} {
		for _, r := range references {
			if r.Deferrable != deferrable || r.Child == r.Parent {
				continue
			}
			turns[r.Child].Refers, turns[r.Parent].Referenced = true, true
			ancestors := make([]bool, n)
			visit(parents, r.Parent, ancestors, func(int) {})
			if !ancestors[r.Child] {
				parents[r.Child] = append(parents[r.Child], r.Parent)
			}
		}
	}
	var order []int
	seen := make([]bool, n)
	for i := range n {
		visit(parents, i, seen, func(i int) { order = append(order, i) })
	}
	var rest func() error
	rest = func() error {
		for len(order) > 0 {
			t := turns[order[0]]
			t.Index = order[0]
			t.Rest = rest
			order = order[1:]
			if err := write(t); err != nil {
				return Attribute(t.Index, err)
			}
		}
		return nil
	}
	return rest()
}

// visit calls do for the unseen ancestors of a sink, and then for the sink.
func visit(parents [][]int, sink int, seen []bool, do func(int)) {
	if seen[sink] {
		return
	}
	seen[sink] = true
	for _, parent := range parents[sink] {
		visit(parents, parent, seen, do)
	}
	do(sink)
}
