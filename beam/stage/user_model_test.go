package stage

import (
	"slices"
	"strings"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/beam/coder"
)

// userModel is what states hold, as simply as can be: values by state, key, window and the
// rest of the name.
type userModel map[string][]string

func (m userModel) clone() userModel {
	c := userModel{}
	for k, v := range m {
		c[k] = slices.Clone(v)
	}
	return c
}

func (m userModel) clear(prefix string) {
	for k := range m {
		if strings.HasPrefix(k, prefix) {
			delete(m, k)
		}
	}
}

func (m userModel) under(prefix string) (found []string) {
	for k := range m {
		if strings.HasPrefix(k, prefix) {
			found = append(found, strings.TrimPrefix(k, prefix))
		}
	}
	slices.Sort(found)
	return found
}

// asker reads a state as a worker does, following continuation tokens.
type asker struct {
	t *rapid.T
	s userState
	// whole is the most bytes that are never divided, where that is more than one value: all
	// entries of a list's sort key.
	whole int
}

func (a asker) do(k *fnpb.StateKey, r *fnpb.StateRequest) *fnpb.StateResponse {
	r.StateKey = k
	got, err := a.s.serve(r)
	if err != nil {
		a.t.Fatalf("%v: %v", r, err)
	}
	return got
}

func (a asker) get(k *fnpb.StateKey) (all []byte) {
	var token []byte
	for {
		r := a.do(k, &fnpb.StateRequest{Request: &fnpb.StateRequest_Get{Get: &fnpb.StateGetRequest{ContinuationToken: token}}}).GetGet()
		if len(r.GetData()) > responseBytes+max(responseBytes+64, a.whole) {
			a.t.Fatalf("an answer of %d bytes", len(r.GetData()))
		}
		all = append(all, r.GetData()...)
		if token = r.GetContinuationToken(); token == nil {
			return all
		}
	}
}

func (a asker) append(k *fnpb.StateKey, data []byte) {
	a.do(k, &fnpb.StateRequest{Request: &fnpb.StateRequest_Append{Append: &fnpb.StateAppendRequest{Data: data}}})
}

func (a asker) clear(k *fnpb.StateKey) {
	a.do(k, &fnpb.StateRequest{Request: &fnpb.StateRequest_Clear{Clear: &fnpb.StateClearRequest{}}})
}

// strs reads strings that have their lengths in front.
func strs(b []byte) (all []string) {
	for len(b) > 0 {
		s, n, err := coder.Bytes(b)
		if err != nil {
			return append(all, err.Error())
		}
		all = append(all, string(s))
		b = b[n:]
	}
	return all
}

// entriesOf is the state key by which Java's SDK asks for the entries of a map.
func entriesOf(t *rapid.T, m *fnpb.StateKey_MultimapKeysUserState) *fnpb.StateKey {
	data, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	k := new(fnpb.StateKey)
	k.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(nil, entriesField, protowire.BytesType), data))
	return k
}
