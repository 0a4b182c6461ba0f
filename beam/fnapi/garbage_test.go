package fnapi

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
)

// rubbish sends strings as they are.
type rubbish struct{ encoding.CodecV2 }

func (rubbish) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.(string))}, nil
}

// TestGarbage has a worker do what it should not, in a bundle. It fails, and another worker
// with a bundle of its own notices nothing.
func TestGarbage(t *testing.T) {
	s := serve(t, Options{})
	sound := add(t, s, WorkerOptions{ID: "sound"})
	other := work(t, s, sound)
	_, calm := begin(t, sound, plain(t))
	calmID := other.bundle()

	raw := func(desc *grpc.ServiceDesc, method string) func(f *fake, id string) {
		return func(f *fake, _ string) {
			// A second connection can't open the same stream, so the first is closed here:
			// these workers have none yet.
			stream, err := f.conn.NewStream(f.ctx, &desc.Streams[0], "/"+desc.ServiceName+"/"+method, grpc.ForceCodecV2(rubbish{encoding.GetCodecV2("proto")}))
			if err != nil {
				t.Fatal(err)
			}
			if err := stream.SendMsg("\xff\xff\xff\xff\xff"); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i, c := range []struct {
		name string
		do   func(f *fake, id string)
		want string
	}{
		{"response to nothing", func(f *fake, _ string) { f.finish("77") }, `a response to the unknown instruction "77"`},
		{"response to a word", func(f *fake, _ string) { f.finish("bundle-one") }, `a response to the unknown instruction "bundle-one"`},
		{"two responses", func(f *fake, id string) { f.finish(id); f.finish(id) }, "a second response to instruction 1"},
		{"response of a wrong kind", func(f *fake, id string) {
			f.respond(&fnpb.InstructionResponse{InstructionId: id, Response: &fnpb.InstructionResponse_Register{}})
		}, "not a response to a bundle"},
		{"response of no kind", func(f *fake, id string) { f.respond(&fnpb.InstructionResponse{InstructionId: id}) }, "not a response to a bundle"},
		{"output for nothing", func(f *fake, _ string) { f.out("77", "x", true) }, `output for the unknown instruction "77"`},
		{"output of a wrong transform", func(f *fake, id string) {
			f.send(&fnpb.Elements{Data: []*fnpb.Elements_Data{{InstructionId: id, TransformId: "source"}}})
		}, `output of transform "source"`},
		{"timers of no family", func(f *fake, id string) {
			f.send(&fnpb.Elements{Timers: []*fnpb.Elements_Timers{{InstructionId: id, TransformId: "sink"}}})
		}, `timer family "": descriptor d1 has no such stream`},
		{"output after the last", func(f *fake, id string) { f.out(id, "x", true); f.out(id, "y", false) }, "output of sink after the end of its stream"},
		{"wrong output in the response", func(f *fake, id string) {
			f.respond(finished(id, &fnpb.ProcessBundleResponse{Elements: &fnpb.Elements{Data: []*fnpb.Elements_Data{{TransformId: "what"}}}}))
		}, `output of transform "what"`},
		{"question for nothing", func(f *fake, _ string) {
			if err := f.state.Send(&fnpb.StateRequest{InstructionId: "0"}); err != nil {
				t.Fatal(err)
			}
		}, `state request for the unknown instruction "0"`},
		{"end of the control stream", func(f *fake, _ string) { _ = f.control.CloseSend() }, "closed its control stream"},
		{"end of the data stream", func(f *fake, _ string) { _ = f.data.CloseSend() }, "closed its data stream while a bundle was running"},
		{"end of the state stream", func(f *fake, _ string) { _ = f.state.CloseSend() }, "closed its state stream while a bundle was running"},
		{"end of the connection", func(f *fake, _ string) { _ = f.conn.Close() }, " stream"},
		{"bytes on the control stream", raw(&fnpb.BeamFnControl_ServiceDesc, "Control"), "control stream broke"},
		{"bytes on the data stream", raw(&fnpb.BeamFnData_ServiceDesc, "Data"), "not an Elements message"},
		{"bytes on the state stream", raw(&fnpb.BeamFnState_ServiceDesc, "State"), "state stream broke"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := add(t, s, WorkerOptions{ID: fmt.Sprint("w", i)})
			w.Tail().Add("I feel strange")
			var f *fake
			var id string
			var sink *recorder
			if strings.HasPrefix(c.name, "bytes") {
				f = connect(t, s, w.ID())
				_, sink = begin(t, w, plain(t))
			} else {
				f = work(t, s, w)
				_, sink = begin(t, w, plain(t))
				id = f.bundle()
			}
			c.do(f, id)
			e := sink.badly(t)
			within(t, w.Done(), "the worker has ended")
			if !e.Lost || e.Worker != w.ID() || e.Instruction != "1" || e.Job != "wordcount" {
				t.Errorf("%#v", e)
			}
			for _, want := range []string{c.want, "I feel strange"} {
				if !strings.Contains(e.Error(), want) {
					t.Errorf("%v\nwant %s", e, want)
				}
			}
			if _, err := w.Begin(plain(t), BundleOptions{}, record()); err == nil {
				t.Error("a worker that has ended begins a bundle")
			}
		})
	}
	other.out(calmID, "", true)
	other.finish(calmID)
	calm.well(t)
}

func TestRefused(t *testing.T) {
	s := serve(t, Options{})
	w := add(t, s, WorkerOptions{ID: "w1"})
	work(t, s, w)
	if _, err := s.Add(WorkerOptions{ID: "w1"}); err == nil {
		t.Error("two workers have an id")
	}
	open := func(f *fake) error {
		stream, err := fnpb.NewBeamFnControlClient(f.conn).Control(f.ctx)
		if err != nil {
			return err
		}
		_, err = stream.Recv()
		return err
	}
	unnamed := connect(t, s, "x")
	unnamed.ctx = context.WithoutCancel(t.Context())
	for _, c := range []struct {
		f    *fake
		code codes.Code
		want string
	}{
		{connect(t, s, "'w1'"), codes.NotFound, "quotes"},
		{connect(t, s, "w1"), codes.AlreadyExists, "second worker needs another id"},
		{unnamed, codes.InvalidArgument, "worker_id"},
	} {
		err := open(c.f)
		if status.Code(err) != c.code || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %v: %s", err, c.code, c.want)
		}
	}
	if err := w.Err(); err != nil {
		t.Error(err)
	}
	w.Fail(errors.New("its process has ended"))
	if err := open(connect(t, s, "w1")); status.Code(err) != codes.NotFound {
		t.Error(err)
	}
	if _, err := s.Add(WorkerOptions{ID: "w1"}); err != nil {
		t.Error(err)
	}
}
