package console

import (
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Driver exposes a table that prints its rows, prefixed with + for an insertion and - for a retraction.
func Driver() connector.Driver {
	return connector.Driver{Name: "print", Takes: flow.AllChanges, Write: func(*connector.Definition) (operator.Sink[connector.Message], error) {
		return Print(nil, func(m connector.Message) string {
			switch {
			case m.Change.There():
				return "+" + string(m.Value)
			case m.Value == nil: // of a table with a key
				return "-" + string(m.Key)
			}
			return "-" + string(m.Value)
		}), nil
	}}
}
