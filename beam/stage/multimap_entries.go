package stage

import (
	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// entriesField is the field number of multimap_entries_user_state in a StateKey. The Java SDK uses it, but Beam's Go
// module does not define it.
const entriesField = 10

// wholeMap returns the multimap that a state key addresses as a whole, or nil. entries says that the request is for
// keys and values, not only keys.
func wholeMap(k *fnpb.StateKey) (_ *fnpb.StateKey_MultimapKeysUserState, entries bool) {
	if m := k.GetMultimapKeysUserState(); m != nil {
		return m, false
	}
	for rest := k.ProtoReflect().GetUnknown(); len(rest) > 0; {
		field, kind, n := protowire.ConsumeTag(rest)
		if n < 0 {
			break
		}
		size := protowire.ConsumeFieldValue(field, kind, rest[n:])
		if size < 0 {
			break
		}
		if field == entriesField && kind == protowire.BytesType {
			// Both messages have the same fields.
			data, _ := protowire.ConsumeBytes(rest[n:])
			m := new(fnpb.StateKey_MultimapKeysUserState)
			if proto.Unmarshal(data, m) == nil {
				return m, true
			}
		}
		rest = rest[n+size:]
	}
	return nil, false
}
