package fnapi

import (
	"strings"
	"unicode/utf8"
	"unsafe"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// stateRequest is a received StateRequest and its size. A DoFn that updates a value state sends three requests per
// element, and the proto codec allocates ten objects for each, so bag state requests are parsed by hand.
type stateRequest struct {
	request *fnpb.StateRequest
	bytes   int
}

// Field numbers of the state messages.
const (
	stateID          = 1
	stateInstruction = 2
	stateKey         = 3
	stateError       = 2
	stateGet         = 1000
	stateAppend      = 1001
	stateClear       = 1002

	keyBag       = 3
	bagTransform = 1
	bagState     = 2
	bagWindow    = 3
	bagKey       = 4

	appendData = 1
	getToken   = 1
	getData    = 2
)

// bagRequest holds a request for value or bag state in a single allocation.
type bagRequest struct {
	request fnpb.StateRequest
	key     fnpb.StateKey
	of      fnpb.StateKey_BagUserState_
	bag     fnpb.StateKey_BagUserState
}

type appendRequest struct {
	of   fnpb.StateRequest_Append
	data fnpb.StateAppendRequest
}

// Empty requests are shared, and never modified.
var (
	getAll   = &fnpb.StateRequest_Get{Get: new(fnpb.StateGetRequest)}
	clearAll = &fnpb.StateRequest_Clear{Clear: new(fnpb.StateClearRequest)}
)

func (q *stateRequest) unmarshal(data mem.BufferSlice) error {
	b := data.Materialize() // a copy, which the request keeps
	q.bytes = len(b)
	r := new(bagRequest)
	if r.parse(b) {
		q.request = &r.request
		return nil
	}
	q.request = new(fnpb.StateRequest)
	return proto.Unmarshal(b, q.request)
}

// parse parses b, which must never be modified afterwards. It returns false for anything that needs the proto codec:
// other kinds of state, unknown fields and malformed input.
func (r *bagRequest) parse(b []byte) bool {
	for len(b) > 0 {
		num, v, rest, ok := nextField(b)
		if !ok {
			return false
		}
		b = rest
		switch num {
		case stateID:
			r.request.Id, ok = aliasString(v)
		case stateInstruction:
			r.request.InstructionId, ok = aliasString(v)
		case stateKey:
			ok = r.request.StateKey == nil && r.parseKey(v)
			r.request.StateKey = &r.key
		case stateGet:
			ok = r.request.Request == nil && len(v) == 0
			r.request.Request = getAll
		case stateClear:
			ok = r.request.Request == nil && len(v) == 0
			r.request.Request = clearAll
		case stateAppend:
			ok = r.request.Request == nil && r.parseAppend(v)
		default:
			return false
		}
		if !ok {
			return false
		}
	}
	return r.request.StateKey != nil && r.request.Request != nil
}

func (r *bagRequest) parseAppend(b []byte) bool {
	a := new(appendRequest)
	if len(b) > 0 {
		num, v, rest, ok := nextField(b)
		if !ok || num != appendData || len(rest) > 0 {
			return false
		}
		a.data.Data = v
	}
	a.of.Append = &a.data
	r.request.Request = &a.of
	return true
}

func (r *bagRequest) parseKey(b []byte) bool {
	num, b, rest, ok := nextField(b)
	if !ok || num != keyBag || len(rest) > 0 {
		return false
	}
	r.of.BagUserState, r.key.Type = &r.bag, &r.of
	for len(b) > 0 {
		num, v, rest, ok := nextField(b)
		if !ok {
			return false
		}
		b = rest
		switch num {
		case bagTransform:
			r.bag.TransformId, ok = aliasString(v)
		case bagState:
			r.bag.UserStateId, ok = aliasString(v)
		case bagWindow:
			r.bag.Window = v
		case bagKey:
			r.bag.Key = v
		default:
			return false
		}
		if !ok {
			return false
		}
	}
	return true
}

// nextField reads a length-delimited field. It returns false for other wire types.
func nextField(b []byte) (num protowire.Number, v, rest []byte, ok bool) {
	num, typ, n := consumeTag(b)
	if n < 0 || typ != protowire.BytesType {
		return 0, nil, nil, false
	}
	v, m := protowire.ConsumeBytes(b[n:])
	if m < 0 {
		return 0, nil, nil, false
	}
	return num, v[:len(v):len(v)], b[n+m:], true
}

// aliasString returns b as a string without copying, and whether it is valid UTF-8. b must never be modified afterwards.
func aliasString(b []byte) (string, bool) {
	return unsafe.String(unsafe.SliceData(b), len(b)), utf8.Valid(b)
}

// maxInline is the size up to which data is copied into the header, because a separate buffer would cost more.
const maxInline = 1 << 10

// stateReply is an encoded state response. Responses are frequent, so a short one fits in the inline buffer.
type stateReply struct {
	outbound
	pieces [2]mem.Buffer
	head   mem.SliceBuffer
	inline [48]byte
}

// marshalStateResponse encodes r with the given id. It does not modify r, and does not copy large data.
func marshalStateResponse(id string, r *fnpb.StateResponse) *stateReply {
	a := new(stateReply)
	head := a.inline[:0]
	if id != "" {
		head = protowire.AppendTag(head, stateID, protowire.BytesType)
		head = protowire.AppendString(head, id)
	}
	var data []byte
	switch of := r.GetResponse().(type) {
	case *fnpb.StateResponse_Append:
		head = protowire.AppendTag(head, stateAppend, protowire.BytesType)
		head = append(head, 0)
	case *fnpb.StateResponse_Clear:
		head = protowire.AppendTag(head, stateClear, protowire.BytesType)
		head = append(head, 0)
	case *fnpb.StateResponse_Get:
		head, data = appendGetResponse(head, of.Get)
	default:
		if r.GetError() != "" {
			head = protowire.AppendTag(head, stateError, protowire.BytesType)
			head = protowire.AppendString(head, strings.ToValidUTF8(r.GetError(), "?"))
		}
	}
	a.head = head
	a.pieces[0] = &a.head
	a.slices = a.pieces[:1]
	if len(data) > 0 {
		a.pieces[1] = mem.SliceBuffer(data)
		a.slices = a.pieces[:]
	}
	return a
}

// appendGetResponse appends r to head. Large data is not copied, but returned as the second result.
func appendGetResponse(head []byte, r *fnpb.StateGetResponse) (start, end []byte) {
	token, data := r.GetContinuationToken(), r.GetData()
	size := 0
	if len(token) > 0 {
		size += fieldSize(len(token))
	}
	if len(data) > 0 {
		size += fieldSize(len(data))
	}
	head = protowire.AppendTag(head, stateGet, protowire.BytesType)
	head = protowire.AppendVarint(head, uint64(size))
	if len(token) > 0 {
		head = protowire.AppendTag(head, getToken, protowire.BytesType)
		head = protowire.AppendBytes(head, token)
	}
	if len(data) > 0 {
		head = protowire.AppendTag(head, getData, protowire.BytesType)
		head = protowire.AppendVarint(head, uint64(len(data)))
	}
	if len(data) <= maxInline {
		return append(head, data...), nil
	}
	return head, data
}
