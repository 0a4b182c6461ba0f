package session

import (
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/session/host"
)

// Output receives the result of a statement.
type Output = host.Output

// announce tells an output which kind of result follows. It returns the output to write to, and a function to call after
// the last row.
func announce(to Output, unbounded, retracting bool, order []logical.SortKey) (_ Output, end func()) {
	if live, ok := to.(host.LiveOutput); ok && unbounded {
		live.Live()
	}
	if !retracting {
		return to, func() {}
	}
	updating, ok := to.(host.UpdatingOutput)
	if !ok {
		return changelogOutput{to}, func() {}
	}
	keys := make([]host.SortKey, len(order))
	for i, k := range order {
		keys[i] = host.SortKey{Column: k.Column, Descending: k.Descending, NullsFirst: k.NullsFirst}
	}
	return to, updating.Changing(keys)
}
