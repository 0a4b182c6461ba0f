package optimize

import "github.com/weirflow/weir/sql/internal/logical"

// Optimize applies the rules that are not required.
func Optimize(n logical.Node) logical.Node {
	for _, r := range rules {
		if r.flags&required == 0 {
			n, _ = r.apply(n, &Options{})
		}
	}
	return n
}

// Streaming applies the required rules.
func Streaming(n logical.Node) logical.Node {
	n, _ = Apply(n, Options{RequiredOnly: true})
	return n
}
