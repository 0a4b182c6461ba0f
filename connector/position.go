package connector

import (
	"fmt"
	"maps"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

// position is how far a split was read, as checkpoints have it: docs/format/sources.md.
type position struct {
	// At is a position of the source's own type.
	At msgpack.RawMessage `msgpack:"at"`
	// Skip is how many of the records behind it were read.
	Skip int `msgpack:"skip,omitempty"`
}

func (p position) encode() []byte {
	data, err := msgpack.Marshal(&p)
	if err != nil {
		panic(fmt.Sprintf("connector: encoding a position: %v", err)) // it has two plain fields
	}
	return data
}

func decodePosition(s operator.Split) (position, error) {
	var p position
	if err := unpack.Unmarshal(s.Data, &p); err != nil || p.Skip < 0 {
		return p, &flow.Failure{Domain: flow.DomainInternal, Message: fmt.Sprintf("connector: cannot decode the position of split %q: %v", s.ID, err)}
	}
	return p, nil
}

// maxShownText is the length up to which a string or binary field of a position appears in messages.
const maxShownText = 200

// text formats the position for messages. It omits long fields, such as a stored table definition.
func (p position) text() string {
	var at any
	if err := unpack.Unmarshal(p.At, &at); err != nil {
		return "an unknown position"
	}
	if fields, ok := at.(map[string]any); ok {
		maps.DeleteFunc(fields, func(_ string, v any) bool {
			s, _ := v.(string)
			b, _ := v.([]byte)
			return len(s)+len(b) > maxShownText
		})
	}
	return fmt.Sprintf("position %v", at)
}
