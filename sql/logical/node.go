package logical

import (
	"fmt"
	"strings"

	"github.com/weirflow/weir/table"
)

// Node is an operator of a logical plan.
type Node interface {
	Columns() []table.Column
	// Children returns pointers to the node's inputs, through which a rule can replace them.
	Children() []*Node
	Describe() string
}

func List[E fmt.Stringer](all []E) string {
	out := make([]string, len(all))
	for i, e := range all {
		out[i] = e.String()
	}
	return strings.Join(out, ", ")
}

// Explain formats a logical plan with one node on each line.
func Explain(n Node) string {
	var b strings.Builder
	var show func(n Node, depth int)
	show = func(n Node, depth int) {
		b.WriteString(strings.Repeat("  ", depth) + n.Describe() + "\n")
		for _, in := range n.Children() {
			show(*in, depth+1)
		}
	}
	show(n, 0)
	return b.String()
}

// Walk calls f for a node and its descendants, in pre-order.
func Walk(n Node, f func(Node)) {
	f(n)
	for _, in := range n.Children() {
		Walk(*in, f)
	}
}
