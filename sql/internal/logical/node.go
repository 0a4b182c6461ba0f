package logical

import (
	"fmt"
	"strings"

	"github.com/weirflow/weir/table"
)

// Node gives rows: one of [*Scan], [*Values], [*Filter], [*Project], [*Group], [*Join], [*Union] and [*Sort].
type Node interface {
	Columns() []table.Column
	// Children are the nodes whose rows it reads.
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

// Explain shows a node and what it reads, each in a line.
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

// Walk calls f for a node and all below it.
func Walk(n Node, f func(Node)) {
	f(n)
	for _, in := range n.Children() {
		Walk(*in, f)
	}
}
