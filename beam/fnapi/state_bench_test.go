package fnapi

import (
	"testing"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// raw is a codec whose messages are bytes already, so that a benchmark's client costs little.
type raw struct{}

func (raw) Name() string { return "proto" }

func (raw) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

func (raw) Unmarshal(data mem.BufferSlice, v any) error {
	*v.(*int) = data.Len()
	return nil
}

// BenchmarkState sends state requests like a DoFn with a value state: it reads, clears
// and appends. As many are in flight as a stage has shards.
func BenchmarkState(b *testing.B) {
	s := serve(b, Options{})
	w := add(b, s, WorkerOptions{ID: "w1"})
	f := connect(b, s, w.ID())
	bundle, err := w.Begin(plain(b), BundleOptions{}, &replier{counter{done: make(chan error, 1)}})
	if err != nil {
		b.Fatal(err)
	}
	defer bundle.Abandon(nil)
	key := &fnpb.StateKey{Type: &fnpb.StateKey_BagUserState_{BagUserState: &fnpb.StateKey_BagUserState{
		TransformId: "n3", UserStateId: "Sum", Window: []byte{}, Key: []byte{1, 2}}}}
	var questions [3][]byte
	for i, r := range []*fnpb.StateRequest{
		{Request: &fnpb.StateRequest_Get{Get: &fnpb.StateGetRequest{}}},
		{Request: &fnpb.StateRequest_Clear{Clear: &fnpb.StateClearRequest{}}},
		{Request: &fnpb.StateRequest_Append{Append: &fnpb.StateAppendRequest{Data: []byte{3, 4}}}},
	} {
		r.Id, r.InstructionId, r.StateKey = "r1234567", bundle.ID(), key
		if questions[i], err = proto.Marshal(r); err != nil {
			b.Fatal(err)
		}
	}
	if _, err := fnpb.NewBeamFnControlClient(f.conn).Control(f.ctx); err != nil {
		b.Fatal(err)
	}
	stream, err := f.conn.NewStream(f.ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true},
		"/org.apache.beam.model.fn_execution.v1.BeamFnState/State", grpc.ForceCodecV2(raw{}))
	if err != nil {
		b.Fatal(err)
	}
	const strands = 16
	asked, answered := 0, 0
	b.ReportAllocs()
	for b.Loop() {
		for ; asked < answered+strands; asked++ {
			if err := stream.SendMsg(questions[asked%3]); err != nil {
				b.Fatal(err)
			}
		}
		var n int
		if err := stream.RecvMsg(&n); err != nil {
			b.Fatal(err)
		}
		answered++
	}
}

// replier replies to each state request.
type replier struct{ counter }

func (*replier) State(q *StateCall) {
	switch {
	case q.Request.GetGet() != nil:
		q.Reply(&fnpb.StateResponse{Response: &fnpb.StateResponse_Get{Get: &fnpb.StateGetResponse{Data: []byte{3, 4}}}})
	case q.Request.GetClear() != nil:
		q.Reply(&fnpb.StateResponse{Response: &fnpb.StateResponse_Clear{Clear: &fnpb.StateClearResponse{}}})
	default:
		q.Reply(&fnpb.StateResponse{Response: &fnpb.StateResponse_Append{Append: &fnpb.StateAppendResponse{}}})
	}
}
