package translate

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/urn"
)

// ports wants the runner's ends to have coders of whole elements, which a worker can use.
func ports(t *testing.T, plan *Plan, d *fnpb.ProcessBundleDescriptor, s *Step, b *Bundle) {
	ends := map[string]string{b.Source: s.Inputs[0]}
	for _, sink := range b.Sinks {
		ends[sink.Transform] = sink.Collection
	}
	for id, collection := range ends {
		port := new(fnpb.RemoteGrpcPort)
		if err := proto.Unmarshal(d.Transforms[id].GetSpec().GetPayload(), port); err != nil {
			t.Fatal(err)
		}
		backed := b.Backed && id == b.Source
		if port.GetApiServiceDescriptor().GetUrl() != "here" || !backed && plan.Collections[collection].sdkCoder != port.GetCoderId() {
			t.Errorf("%s: the port %s is %v", s.Name, id, port)
		}
		c, err := coder.Compile(d.Coders, port.GetCoderId())
		if backed && (err != nil || c.Part(0).Part(1).Kind() != coder.StateBackedIterable) {
			t.Errorf("%s: the port %s has the coder %v (%v)", s.Name, id, c, err)
		}
		if err != nil || c.Kind() != coder.WindowedValue {
			t.Errorf("%s: the coder of %s is %v (%v)", s.Name, id, c, err)
		}
	}
	if d.GetStateApiServiceDescriptor().GetUrl() != "here" || (d.GetTimerApiServiceDescriptor() != nil) != b.timers {
		t.Errorf("%s: services %v, %v", s.Name, d.StateApiServiceDescriptor, d.TimerApiServiceDescriptor)
	}
}

// TestWireCoders wants state and timers to be written in coders that the runner can read.
func TestWireCoders(t *testing.T) {
	plan, err := New(parse(t, prelude+`
		coder raw my:window
		coder when timer x raw
		windows own my:windows raw
		p in b g
		p kvs kv own
		p out s own
		t a impulse out=i0:in
		t b pardo in=i0:in out=i0:kvs env=go
		t c pardo in=i0:kvs out=i0:out env=go state=mine:x timer=later:when
	`))
	if err != nil {
		t.Fatal(err)
	}
	last := plan.Steps[len(plan.Steps)-1]
	d := last.Stage.Bundle.Descriptor("1", nil)
	do := new(pipepb.ParDoPayload)
	if err := proto.Unmarshal(d.Transforms["c"].Spec.Payload, do); err != nil {
		t.Fatal(err)
	}
	for _, c := range [][2]string{
		{do.StateSpecs["mine"].GetBagSpec().ElementCoderId, "length_prefix"},
		{do.TimerFamilySpecs["later"].TimerFamilyCoderId, "timer<length_prefix, custom_window<length_prefix>>"},
		{d.WindowingStrategies["own"].WindowCoderId, "custom_window<length_prefix>"},
		{d.Pcollections["kvs"].CoderId, "kv<string_utf8, length_prefix>"},
		{d.Pcollections["out"].CoderId, "string_utf8"},
	} {
		got, err := coder.Compile(d.Coders, c[0])
		if err != nil || got.String() != c[1] {
			t.Errorf("%s is %v (%v), not %s", c[0], got, err, c[1])
		}
	}
	if got := last.Stage.Timers[0].Coder; got.Opaque() != "" || got.Kind() != coder.TimerKind {
		t.Errorf("the timers' coder is %v", got)
	}
}

// composites are the model's transforms of which the runner runs the parts.
var composites = []string{
	urn.CombinePerKey, urn.CombineGlobally, urn.CreateView, urn.GroupIntoBatches, urn.GroupIntoBatchesWithShardedKey,
	urn.WriteFiles, urn.PubsubRead, urn.PubsubWrite, urn.PubsubWriteV2,
}

// TestTable wants every transform of the model to be either run or known as a composite,
// so that what a newer Beam brings is noticed.
func TestTable(t *testing.T) {
	text, err := os.ReadFile("../urn/transform.go")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`"(beam:transform:[^"]+)"`).FindAllStringSubmatch(string(text), -1)
	if len(found) < 30 {
		t.Fatalf("only %d transforms", len(found))
	}
	for _, m := range found {
		_, run := transforms[m[1]]
		if run == slices.Contains(composites, m[1]) {
			t.Errorf("%s: run is %v, and so is composite", m[1], run)
		}
	}
}

func FuzzNew(f *testing.F) {
	for _, p := range everything(f) {
		f.Add(marshal(p))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		p := new(pipepb.Pipeline)
		if proto.Unmarshal(b, p) != nil {
			return
		}
		if plan, err := New(p); err == nil {
			_ = plan.String()
		}
	})
}

// TestMerging wants the windows to be encoded, for the worker that merges them, as they are
// in elements.
func TestMerging(t *testing.T) {
	plan, err := New(parse(t, prelude+`
		coder own my:window
		windows merging my:windows own merge py
		p in kv merging
		p out grouped merging
		t a impulse out=i0:in
		t b group_by_key in=i0:in out=i0:out
	`))
	if err != nil {
		t.Fatal(err)
	}
	m := plan.Steps[1].Merge
	if m == nil || m.Environment != "py" {
		t.Fatalf("merged by %v", m)
	}
	const w = "custom_window<length_prefix>"
	for _, c := range [][2]string{
		{m.Input.Part(0).String(), "kv<bytes, iterable<" + w + ">>"},
		{m.Output.Part(0).String(), "kv<bytes, kv<iterable<" + w + ">, iterable<kv<" + w + ", iterable<" + w + ">>>>>"},
	} {
		if c[0] != c[1] {
			t.Errorf("%s, not %s", c[0], c[1])
		}
	}
	d := m.Bundle.Descriptor("1", nil)
	spec := new(pipepb.FunctionSpec)
	if err := proto.Unmarshal(d.Transforms["merge"].GetSpec().GetPayload(), spec); err != nil || spec.GetUrn() != "my:windows" {
		t.Errorf("the function is %v (%v)", spec, err)
	}
}

// TestEvents wants a test stream's elements to be in the form of the wire, whichever SDK
// stored them.
func TestEvents(t *testing.T) {
	first := func(p *pipepb.Pipeline) string {
		t.Helper()
		plan, err := New(p)
		if err != nil {
			t.Fatal(err)
		}
		return string(plan.Steps[0].Test.GetEvents()[0].GetElementEvent().GetElements()[0].GetEncodedElement())
	}
	if plan, err := New(read(t, "teststream")); err != nil || !plan.Played() {
		t.Errorf("a plan with a test stream is not played: %v", err)
	}
	if got := first(read(t, "teststream")); got != "\x01a" {
		t.Errorf("Go's element is %q", got)
	}
	p := parse(t, prelude+`
		p in kv g unbounded
		p out s g unbounded
		t a teststream out=None:in
		t b pardo in=i0:in out=i0:out env=py
	`)
	events := func(tag, element string) {
		p.Components.Transforms["a"].Spec.Payload = marshal(&pipepb.TestStreamPayload{
			CoderId: "kv", Events: []*pipepb.TestStreamPayload_Event{{
				Event: &pipepb.TestStreamPayload_Event_ElementEvent{ElementEvent: &pipepb.TestStreamPayload_Event_AddElements{
					Tag: tag, Elements: []*pipepb.TestStreamPayload_TimestampedElement{{EncodedElement: []byte(element)}},
				}},
			}},
		})
	}
	events("", "\x01kopaque")
	if got := first(p); got != "\x01k\x06opaque" {
		t.Errorf("Python's element is %q", got)
	}
	// Its readers want pairs, and the events have elements in one piece: a worker makes pairs of them.
	p.Components.Transforms["a"].Spec.Payload = marshal(&pipepb.TestStreamPayload{
		CoderId: "x", Events: []*pipepb.TestStreamPayload_Event{{
			Event: &pipepb.TestStreamPayload_Event_ElementEvent{ElementEvent: &pipepb.TestStreamPayload_Event_AddElements{
				Elements: []*pipepb.TestStreamPayload_TimestampedElement{{EncodedElement: []byte("whole")}},
			}},
		}},
	})
	if got := first(p); got != "\x05whole" {
		t.Errorf("Python's element in one piece is %q", got)
	}
	if plan, err := New(p); err != nil || len(plan.Steps) != 2 || plan.Steps[1].Stage.Transforms[0].URN != urn.Flatten {
		t.Errorf("%v, %v", plan, err)
	}
	// Only Python knows where the key ends.
	p.Components.Coders["xx"] = &pipepb.Coder{Spec: &pipepb.FunctionSpec{Urn: urn.CoderKV}, ComponentCoderIds: []string{"x", "x"}}
	p.Components.Pcollections["in"].CoderId = "xx"
	p.Components.Transforms["a"].Spec.Payload = marshal(&pipepb.TestStreamPayload{
		CoderId: "xx", Events: []*pipepb.TestStreamPayload_Event{{
			Event: &pipepb.TestStreamPayload_Event_ElementEvent{ElementEvent: &pipepb.TestStreamPayload_Event_AddElements{
				Elements: []*pipepb.TestStreamPayload_TimestampedElement{{EncodedElement: []byte("keyvalue")}},
			}},
		}},
	})
	if got := first(p); got != "\x08keyvalue" {
		t.Errorf("Python's pair is %q", got)
	}
	p.Components.Pcollections["in"].CoderId = "kv"
	for _, bad := range [][2]string{{"", "\x09k"}, {"gone", "\x01kopaque"}} {
		events(bad[0], bad[1])
		if bad[0] == "gone" {
			p.Components.Transforms["a"].Outputs["more"] = "more"
			p.Components.Pcollections["more"] = p.Components.Pcollections["in"]
		}
		if _, err := New(p); err == nil || !strings.Contains(err.Error(), `transform "/a"`) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

// A worker that is told of elements which are windowed values themselves takes their coder apart
// once, and finds them.
func TestWindowedElements(t *testing.T) {
	plan, err := New(parse(t, prelude+`
		coder w windowed_value s gw
		p in b g
		p out w g
		p kept w g
		t a impulse out=None:in
		t b pardo in=i0:in out=i0:out env=py
		t c pardo in=i0:out out=i0:kept env=py
	`))
	if err != nil {
		t.Fatal(err)
	}
	if plan.Played() {
		t.Error("a plan without a test stream is played")
	}
	d := plan.Steps[1].Stage.Bundle.Descriptor("id", nil)
	for _, p := range []string{"out", "kept"} {
		c := d.GetCoders()[d.GetPcollections()[p].GetCoderId()]
		if c.GetSpec().GetUrn() != urn.CoderWindowedValue || d.GetCoders()[c.GetComponentCoderIds()[0]].GetSpec().GetUrn() != urn.CoderWindowedValue {
			t.Errorf("%s is of %v", p, c)
		}
	}
}
