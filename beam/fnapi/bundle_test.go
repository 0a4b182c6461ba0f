package fnapi

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
)

func TestBundle(t *testing.T) {
	s := serve(t, Options{})
	w := add(t, s, WorkerOptions{ID: "w1"})
	b, sink := begin(t, w, timed(t)) // before the worker is there
	b.Send(Stream{Transform: "source"}, []byte("ab"))
	b.Send(Stream{"fn", "late"}, []byte("t1"))
	b.Send(Stream{Transform: "source"}, []byte("cd"))
	b.CloseInput()

	f := work(t, s, w)
	id := f.bundle()
	d, err := fnpb.NewBeamFnControlClient(f.conn).GetProcessBundleDescriptor(f.ctx, &fnpb.GetProcessBundleDescriptorRequest{ProcessBundleDescriptorId: "d1"})
	if err != nil || !proto.Equal(d, b.d.proto) {
		t.Fatalf("descriptor: %v, %v", d, err)
	}
	want := map[string]string{"source": "abcd", "fn/early": "", "fn/late": "t1"}
	if diff := cmp.Diff(want, f.input(3)); diff != "" {
		t.Error(diff)
	}
	if err := f.state.Send(&fnpb.StateRequest{Id: "q7", InstructionId: id, Request: &fnpb.StateRequest_Get{Get: new(fnpb.StateGetRequest)}}); err != nil {
		t.Fatal(err)
	}
	q := within(t, sink.state, "a question comes")
	go q.Reply(&fnpb.StateResponse{Response: &fnpb.StateResponse_Get{Get: &fnpb.StateGetResponse{Data: []byte("v")}}})
	if a, err := f.state.Recv(); err != nil || a.GetId() != "q7" || string(a.GetGet().GetData()) != "v" {
		t.Fatalf("answer: %v, %v", a, err)
	}
	f.out(id, "xy", false)
	f.send(&fnpb.Elements{Timers: []*fnpb.Elements_Timers{
		{InstructionId: id, TransformId: "fn", TimerFamilyId: "early", Timers: []byte("t2"), IsLast: true},
		{InstructionId: id, TransformId: "fn", TimerFamilyId: "late", IsLast: true},
	}})
	// The response, and with it the request for metric metadata, before the last output.
	f.respond(finished(id, &fnpb.ProcessBundleResponse{
		ResidualRoots:        []*fnpb.DelayedBundleApplication{{Application: &fnpb.BundleApplication{Element: []byte("rest")}}},
		RequiresFinalization: true,
		MonitoringData:       map[string][]byte{"a": {1}, "b": {2}, "nameless": {3}},
		MonitoringInfos:      []*pipepb.MonitoringInfo{{Urn: "urn:a", Payload: []byte{1}}, {Urn: "urn:c", Payload: []byte{4}}},
	}))
	names := f.request()
	if diff := cmp.Diff([]string{"a", "b", "nameless"}, names.GetMonitoringInfos().GetMonitoringInfoId()); diff != "" {
		t.Fatal(diff)
	}
	f.respond(&fnpb.InstructionResponse{InstructionId: names.GetInstructionId(), Response: &fnpb.InstructionResponse_MonitoringInfos{
		MonitoringInfos: &fnpb.MonitoringInfosMetadataResponse{MonitoringInfo: map[string]*pipepb.MonitoringInfo{"a": {Urn: "urn:a"}, "b": {Urn: "urn:b"}}}}})
	f.out(id, "z", true)

	r := sink.well(t)
	if len(r.Residuals) != 1 || !r.Finalize {
		t.Errorf("result: %+v", r)
	}
	var metrics []string
	for _, m := range r.Metrics {
		metrics = append(metrics, m.GetUrn())
	}
	if diff := cmp.Diff([]string{"urn:a", "urn:b", "urn:c"}, metrics); diff != "" {
		t.Error(diff)
	}
	close(sink.output)
	var got []string
	for o := range sink.output {
		got = append(got, o)
	}
	if diff := cmp.Diff([]string{"sink=xy", "fn/early=t2", "sink=z"}, got); diff != "" {
		t.Error(diff)
	}
	if all, _ := w.Bundles(); all != 0 {
		t.Errorf("%d bundles are left", all)
	}

	// The names are known the next time.
	b, sink = begin(t, w, timed(t))
	b.CloseInput()
	id = f.bundle()
	f.input(3)
	f.respond(finished(id, &fnpb.ProcessBundleResponse{MonitoringData: map[string][]byte{"b": {5}},
		Elements: &fnpb.Elements{
			Data: []*fnpb.Elements_Data{{InstructionId: id, TransformId: "sink", Data: []byte("in the response"), IsLast: true}},
			Timers: []*fnpb.Elements_Timers{
				{InstructionId: id, TransformId: "fn", TimerFamilyId: "early", IsLast: true},
				{InstructionId: id, TransformId: "fn", TimerFamilyId: "late", IsLast: true}},
		}}))
	if r := sink.well(t); len(r.Metrics) != 1 || r.Metrics[0].GetUrn() != "urn:b" {
		t.Errorf("metrics: %v", r.Metrics)
	}
	if got := <-sink.output; got != "sink=in the response" {
		t.Error(got)
	}

	done := make(chan error, 1)
	b.Finalize(func(err error) { done <- err })
	fin := f.request()
	if fin.GetFinalizeBundle().GetInstructionId() != id {
		t.Errorf("finalize: %v", fin)
	}
	f.respond(&fnpb.InstructionResponse{InstructionId: fin.GetInstructionId(), Response: &fnpb.InstructionResponse_FinalizeBundle{FinalizeBundle: new(fnpb.FinalizeBundleResponse)}})
	if err := within(t, done, "finalization is answered"); err != nil {
		t.Error(err)
	}
}

func TestEmbed(t *testing.T) {
	s := serve(t, Options{Embed: 10})
	w := add(t, s, WorkerOptions{ID: "w1", Capabilities: []string{urn.ProtocolControlRequestElementsEmbedding}})
	f := work(t, s, w)
	d := timed(t)

	b, sink := begin(t, w, d)
	b.SendTo(0, []byte("abc"))
	b.Send(Stream{"fn", "late"}, []byte("t1"))
	b.CloseInput()
	r := f.request()
	id := r.GetInstructionId()
	want := &fnpb.Elements{
		Data: []*fnpb.Elements_Data{
			{InstructionId: id, TransformId: "source", Data: []byte("abc")},
			{InstructionId: id, TransformId: "source", IsLast: true},
		},
		Timers: []*fnpb.Elements_Timers{
			{InstructionId: id, TransformId: "fn", TimerFamilyId: "late", Timers: []byte("t1")},
			{InstructionId: id, TransformId: "fn", TimerFamilyId: "early", IsLast: true},
			{InstructionId: id, TransformId: "fn", TimerFamilyId: "late", IsLast: true},
		},
	}
	if !proto.Equal(want, r.GetProcessBundle().GetElements()) {
		t.Errorf("embedded: %v", r)
	}
	b.Abandon(nil)
	if e := sink.badly(t); !errors.Is(e, ErrClosed) || e.Lost {
		t.Error(e)
	}
	if all, abandoned := w.Bundles(); all != 1 || abandoned != 1 {
		t.Errorf("%d bundles, %d abandoned", all, abandoned)
	}
	f.finish(id)

	// Too much for the request.
	b, sink = begin(t, w, d)
	b.SendTo(0, []byte("abcdefghijkl"))
	b.CloseInput()
	if r = f.request(); r.GetProcessBundle() == nil || r.GetProcessBundle().GetElements() != nil {
		t.Errorf("not embedded: %v", r)
	}
	if got := f.input(3)["source"]; got != "abcdefghijkl" {
		t.Error(got)
	}
	f.respond(&fnpb.InstructionResponse{InstructionId: b.ID(), Error: "no"})
	sink.badly(t)

	// What the worker has not heard of is forgotten at once.
	b, sink = begin(t, w, d)
	b.SendTo(0, []byte("abc"))
	b.Abandon(nil)
	sink.badly(t)
	if all, _ := w.Bundles(); all != 0 {
		t.Errorf("%d bundles", all)
	}
}

func TestFailedBundle(t *testing.T) {
	s := serve(t, Options{})
	w := add(t, s, WorkerOptions{ID: "w1"})
	f := work(t, s, w)
	b, sink := begin(t, w, plain(t))
	id := f.bundle()
	f.respond(&fnpb.InstructionResponse{InstructionId: id, Error: "divided by zero"})
	e := sink.badly(t)
	want := `fnapi: job "wordcount", environment "go", worker "w1", instruction 1 of "count": divided by zero`
	if e.Lost || e.Error() != want {
		t.Errorf("got %v (lost: %v), want %s", e, e.Lost, want)
	}
	// Its sender, which has not heard of it yet, and its last words do no harm.
	if !b.SendTo(0, make([]byte, 2*flushBytes)) {
		t.Error("a bundle that has ended has to take all")
	}
	f.out(id, "late", true)
	if err := f.state.Send(&fnpb.StateRequest{Id: "q", InstructionId: id}); err != nil {
		t.Fatal(err)
	}
	if a, err := f.state.Recv(); err != nil || a.GetError() != errDropped.Error() {
		t.Fatalf("%v, %v", a, err)
	}
	_, sink = begin(t, w, plain(t))
	id = f.bundle()
	f.out(id, "", true)
	f.finish(id)
	sink.well(t)
	if err := w.Err(); err != nil {
		t.Error(err)
	}
}

// A worker is quiet when it has answered the bundles that nobody wants any more, too.
func TestSettle(t *testing.T) {
	s := serve(t, Options{})
	w := add(t, s, WorkerOptions{ID: "w1"})
	f := work(t, s, w)
	w.Settle(t.Context())
	b, sink := begin(t, w, plain(t))
	id := f.bundle()
	b.Abandon(nil)
	sink.badly(t)
	at, cancel := context.WithCancel(t.Context())
	cancel()
	w.Settle(at) // no longer than it may
	if all, abandoned := w.Bundles(); all != 1 || abandoned != 1 {
		t.Fatalf("%d bundles, %d of them abandoned", all, abandoned)
	}
	settled := make(chan struct{})
	go func() { w.Settle(t.Context()); close(settled) }()
	f.input(1)
	f.finish(id)
	within(t, settled, "the worker is quiet")
	if all, _ := w.Bundles(); all != 0 {
		t.Errorf("%d bundles", all)
	}
}

func TestAbandon(t *testing.T) {
	s := serve(t, Options{})
	w := add(t, s, WorkerOptions{ID: "w1"})
	f := work(t, s, w)
	b, sink := begin(t, w, plain(t))
	id := f.bundle()
	b.SendTo(0, []byte("dropped"))
	b.Abandon(errors.New("the task is cancelled"))
	if e := sink.badly(t); !strings.Contains(e.Error(), "cancelled") {
		t.Error(e)
	}
	if got := f.input(1)["source"]; got != "" {
		t.Errorf("input %q", got)
	}
	f.out(id, "dropped", false)
	f.finish(id)
	_, sink2 := begin(t, w, plain(t))
	id = f.bundle()
	f.out(id, "", true)
	f.finish(id)
	sink2.well(t)
	if all, _ := w.Bundles(); all != 0 || len(sink.output) != 0 || len(sink.done) != 0 {
		t.Errorf("%d bundles, %d outputs", all, len(sink.output))
	}
}

func TestSplit(t *testing.T) {
	s := serve(t, Options{})
	w := add(t, s, WorkerOptions{ID: "w1"})
	f := work(t, s, w)
	b, _ := begin(t, w, plain(t))
	f.bundle()

	split := make(chan error, 1)
	b.Split(map[string]*fnpb.ProcessBundleSplitRequest_DesiredSplit{"source": {FractionOfRemainder: 0.5}},
		func(r *fnpb.ProcessBundleSplitResponse, err error) {
			if len(r.GetChannelSplits()) != 1 {
				t.Errorf("%v", r)
			}
			split <- err
		})
	r := f.request()
	if r.GetProcessBundleSplit().GetDesiredSplits()["source"].GetFractionOfRemainder() != 0.5 {
		t.Fatalf("%v", r)
	}
	f.respond(&fnpb.InstructionResponse{InstructionId: r.GetInstructionId(), Response: &fnpb.InstructionResponse_ProcessBundleSplit{
		ProcessBundleSplit: &fnpb.ProcessBundleSplitResponse{ChannelSplits: []*fnpb.ProcessBundleSplitResponse_ChannelSplit{{TransformId: "source"}}}}})
	if err := within(t, split, "the split comes"); err != nil {
		t.Error(err)
	}

	b.Split(nil, func(_ *fnpb.ProcessBundleSplitResponse, err error) { split <- err })
	r = f.request()
	f.respond(&fnpb.InstructionResponse{InstructionId: r.GetInstructionId(), Error: "can't"})
	if err := within(t, split, "the split is refused"); err == nil || !strings.HasSuffix(err.Error(), ": can't") {
		t.Error(err)
	}

	// The worker exits with a request outstanding.
	b.Split(nil, func(_ *fnpb.ProcessBundleSplitResponse, err error) { split <- err })
	w.Fail(ErrClosed)
	if err := within(t, split, "the split is answered"); !errors.Is(err, ErrClosed) {
		t.Error(err)
	}
}

func TestBackpressure(t *testing.T) {
	s := serve(t, Options{Outbound: 3 << 20})
	w := add(t, s, WorkerOptions{ID: "w1"})
	b, sink := begin(t, w, plain(t))
	n := 0
	for b.SendTo(0, make([]byte, 1<<20)) {
		n++
		if n > 100 {
			t.Fatal("never told to pause")
		}
	}
	b.CloseInput()
	f := work(t, s, w)
	f.bundle()
	if got := len(f.input(1)["source"]); got != (n+1)<<20 {
		t.Errorf("%d bytes came", got)
	}
	within(t, sink.room, "there is room")
}

// A bundle is asked to spill when it blocks other bundles of its worker.
func TestAside(t *testing.T) {
	s := serve(t, Options{Inbound: 1 << 20, SpillAfter: time.Millisecond, Stall: time.Hour})
	w := add(t, s, WorkerOptions{ID: "w1"})
	f := work(t, s, w)
	_, lazy := begin(t, w, plain(t))
	lazy.hold, lazy.yield = true, true
	a := f.bundle()
	_, busy := begin(t, w, plain(t))
	b := f.bundle()
	for range 6 {
		f.out(a, strings.Repeat("x", 600<<10), false)
	}
	f.out(b, "y", true)
	f.finish(b)
	busy.well(t)
	f.out(a, "x", true)
	f.finish(a)
	lazy.well(t)
}

func TestStall(t *testing.T) {
	s := serve(t, Options{Inbound: 1 << 20, Stall: 50 * time.Millisecond})
	w := add(t, s, WorkerOptions{ID: "w1"})
	f := work(t, s, w)
	_, lazy := begin(t, w, plain(t))
	lazy.hold = true
	a := f.bundle()
	_, busy := begin(t, w, plain(t))
	b := f.bundle()
	for range 3 {
		f.out(a, strings.Repeat("x", 600<<10), false)
	}
	f.out(b, "y", true)
	f.finish(b)
	if e := lazy.badly(t); !errors.Is(e, ErrStalled) || e.Lost {
		t.Error(e)
	}
	busy.well(t)
	for range len(lazy.chunks) {
		(<-lazy.chunks).Release() // late, and counted no more
	}
	if n := w.outputBudget.used.Load(); n != 0 {
		t.Errorf("%d bytes are held", n)
	}

	// Questions about state that nobody answers.
	_, lazy = begin(t, w, plain(t))
	a = f.bundle()
	_, busy = begin(t, w, plain(t))
	b = f.bundle()
	for range 3 {
		q := &fnpb.StateRequest{Id: "q", InstructionId: a, Request: &fnpb.StateRequest_Append{Append: &fnpb.StateAppendRequest{Data: make([]byte, 600<<10)}}}
		if err := f.state.Send(q); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.state.Send(&fnpb.StateRequest{Id: "q", InstructionId: b}); err != nil {
		t.Fatal(err)
	}
	if e := lazy.badly(t); !errors.Is(e, ErrStalled) {
		t.Error(e)
	}
	within(t, busy.state, "the other bundle's question comes")
}

// A worker that asks about bundles that are gone, and reads no answer.
func TestAskingOn(t *testing.T) {
	s := serve(t, Options{Inbound: 10 * overhead, Stall: 20 * time.Millisecond})
	w := add(t, s, WorkerOptions{ID: "w1"})
	f := work(t, s, w)
	_, sink := begin(t, w, plain(t))
	id := f.bundle()
	f.respond(&fnpb.InstructionResponse{InstructionId: id, Error: "no"})
	sink.badly(t)
	long := strings.Repeat("q", 1<<20) // the answer has it as well
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for f.state.Send(&fnpb.StateRequest{Id: long, InstructionId: id}) == nil {
		}
	}()
	within(t, w.Done(), "the worker has failed")
	_ = f.conn.Close()
	<-stopped
	if err := w.Err(); !strings.Contains(err.Error(), "has not read the responses") {
		t.Error(err)
	}
}
