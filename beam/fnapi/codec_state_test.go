package fnapi

import (
	"testing"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"
)

// drawQuestion draws a request, most of those that are read here.
func drawQuestion(t *rapid.T) *fnpb.StateRequest {
	bytes := rapid.SliceOfN(rapid.Byte(), 0, 200)
	r := &fnpb.StateRequest{Id: rapid.StringN(0, 9, 200).Draw(t, "id"), InstructionId: rapid.StringN(0, 9, 200).Draw(t, "instruction")}
	switch rapid.IntRange(0, 3).Draw(t, "key") {
	case 0:
	case 1:
		r.StateKey = &fnpb.StateKey{Type: &fnpb.StateKey_Runner_{Runner: &fnpb.StateKey_Runner{Key: bytes.Draw(t, "runner")}}}
	default:
		r.StateKey = &fnpb.StateKey{Type: &fnpb.StateKey_BagUserState_{BagUserState: &fnpb.StateKey_BagUserState{
			TransformId: rapid.String().Draw(t, "transform"), UserStateId: rapid.String().Draw(t, "state"),
			Window: bytes.Draw(t, "window"), Key: bytes.Draw(t, "key")}}}
	}
	switch rapid.IntRange(0, 3).Draw(t, "request") {
	case 0:
		r.Request = &fnpb.StateRequest_Get{Get: &fnpb.StateGetRequest{ContinuationToken: bytes.Draw(t, "token")}}
	case 1:
		r.Request = &fnpb.StateRequest_Append{Append: &fnpb.StateAppendRequest{Data: bytes.Draw(t, "data")}}
	case 2:
		r.Request = &fnpb.StateRequest_Clear{Clear: &fnpb.StateClearRequest{}}
	}
	return r
}

// What is asked is read as meant.
func TestQuestion(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := drawQuestion(t)
		b, err := proto.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		var q stateRequest
		if err := newCodec().Unmarshal(mem.BufferSlice{mem.SliceBuffer(b)}, &q); err != nil || q.bytes != len(b) || !proto.Equal(want, q.request) {
			t.Fatalf("%v: got %v of %d bytes, want %v of %d", err, q.request, q.bytes, want, len(b))
		}
	})
}

// What is answered is read as meant, and the answer is as it was.
func TestAnswer(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		bytes := rapid.OneOf(rapid.SliceOfN(rapid.Byte(), 0, 200), rapid.SliceOfN(rapid.Byte(), maxInline-5, maxInline+5))
		answer := rapid.SampledFrom([]*fnpb.StateResponse{
			{},
			{Error: rapid.StringN(1, 50, -1).Draw(t, "error")},
			{Response: &fnpb.StateResponse_Append{Append: &fnpb.StateAppendResponse{}}},
			{Response: &fnpb.StateResponse_Clear{Clear: &fnpb.StateClearResponse{}}},
			{Response: &fnpb.StateResponse_Get{Get: &fnpb.StateGetResponse{ContinuationToken: bytes.Draw(t, "token"), Data: bytes.Draw(t, "data")}}},
		}).Draw(t, "answer")
		was := proto.CloneOf(answer)
		id := rapid.StringN(0, 9, 200).Draw(t, "id")
		slices, err := newCodec().Marshal(&marshalStateResponse(id, answer).outbound)
		if err != nil {
			t.Fatal(err)
		}
		got := new(fnpb.StateResponse)
		if err := proto.Unmarshal(slices.Materialize(), got); err != nil {
			t.Fatal(err)
		}
		if !proto.Equal(was, answer) {
			t.Fatalf("%v became %v", was, answer)
		}
		was.Id = id
		if !proto.Equal(was, got) {
			t.Fatalf("got %v, want %v", got, was)
		}
	})
}

// Whatever comes is refused or read as the usual codec reads it.
func FuzzQuestion(f *testing.F) {
	key := &fnpb.StateKey{Type: &fnpb.StateKey_BagUserState_{BagUserState: &fnpb.StateKey_BagUserState{UserStateId: "s", Key: []byte("k")}}}
	for _, r := range []*fnpb.StateRequest{
		{},
		{Id: "1", StateKey: key, Request: &fnpb.StateRequest_Get{Get: &fnpb.StateGetRequest{}}},
		{Id: "1", StateKey: key, Request: &fnpb.StateRequest_Clear{Clear: &fnpb.StateClearRequest{}}},
		{Id: "1", StateKey: key, Request: &fnpb.StateRequest_Append{Append: &fnpb.StateAppendRequest{Data: []byte("v")}}},
	} {
		b, err := proto.Marshal(r)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
		f.Add(append(b, b...)) // fields that come twice
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var q stateRequest
		ours := newCodec().Unmarshal(mem.BufferSlice{mem.SliceBuffer(b)}, &q)
		want := new(fnpb.StateRequest)
		theirs := proto.Unmarshal(b, want)
		if (ours == nil) != (theirs == nil) || ours == nil && !proto.Equal(want, q.request) {
			t.Fatalf("%v: got %v; usually %v: %v", ours, q.request, theirs, want)
		}
	})
}
