package blackhole

import (
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Driver exposes a table that discards its rows.
func Driver() connector.Driver {
	return connector.Driver{Name: "blackhole", Takes: flow.AllChanges, Write: func(*connector.Definition) (operator.Sink[connector.Message], error) {
		return New[connector.Message](), nil
	}}
}
