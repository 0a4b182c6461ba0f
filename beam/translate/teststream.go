package translate

import (
	"fmt"
	"slices"
	"strings"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/coder"
)

// Prefixes of the capability that identifies an environment's SDK.
const (
	baseGo     = "beam:version:sdk_base:go"
	basePython = "beam:version:sdk_base:apache/beam_python"
)

func hasSDK(e *pipepb.Environment, base string) bool {
	return slices.ContainsFunc(e.GetCapabilities(), func(c string) bool { return strings.HasPrefix(c, base) })
}

// testCoding is the encoding of a TestStream output's elements in its events.
type testCoding struct {
	// runner is set if elements are stored in the wire encoding, as the Go SDK does. original is set if they are stored
	// in the outer context, as the Java and Python SDKs do.
	runner, original *coder.Coder
	// whole elements only need a length prefix.
	whole bool
}

// wire converts an element to the wire encoding. Python's WindowedValueHolder is not unwrapped: it is a pickle that
// only Python's DirectRunner interprets (transform_evaluator.py).
func (p testCoding) wire(element []byte) ([]byte, error) {
	if p.whole {
		return coder.AppendBytes(nil, element), nil
	}
	if p.original != nil {
		return p.original.Nest(nil, element)
	}
	end, err := p.runner.Skip(element)
	if err == nil && end != len(element) {
		err = coder.ErrMalformed
	}
	return element, err
}

// testStream reads the events of a TestStream.
func (b *builder) testStream(n *node, s *Step) error {
	s.Tags = n.t.GetOutputs()
	s.Test = new(pipepb.TestStreamPayload)
	if err := proto.Unmarshal(n.t.GetSpec().GetPayload(), s.Test); err != nil {
		return reject(n.t, "its payload is not a TestStreamPayload")
	}
	s.codings = map[string]testCoding{}
	for tag, p := range s.Tags {
		var err error
		if s.codings[tag], err = b.storedCoding(n, p); err != nil {
			return reject(n.t, "the output %q: %v", tag, err)
		}
	}
	for _, e := range s.Test.GetEvents() {
		if err := s.Event(e); err != nil {
			return reject(n.t, "%v", err)
		}
	}
	return nil
}

// Event converts a TestStream event to the wire encoding. It fills in the tag, which SDKs omit if there is only one output.
func (s *Step) Event(e *pipepb.TestStreamPayload_Event) error {
	if mark := e.GetWatermarkEvent(); mark != nil {
		return s.resolveTag(&mark.Tag)
	}
	add := e.GetElementEvent()
	if add == nil {
		return nil
	}
	if err := s.resolveTag(&add.Tag); err != nil {
		return err
	}
	for i, element := range add.GetElements() {
		wire, err := s.codings[add.Tag].wire(element.GetEncodedElement())
		if err != nil {
			return fmt.Errorf("its element %d of the output %q: %w", i+1, add.GetTag(), err)
		}
		element.EncodedElement = wire
	}
	return nil
}

func (s *Step) resolveTag(tag *string) error {
	if _, ok := s.Tags[*tag]; ok {
		return nil
	}
	if len(s.Tags) != 1 {
		return fmt.Errorf("an event is for the output %q, which it does not have", *tag)
	}
	for only := range s.Tags {
		*tag = only
	}
	return nil
}

// storedCoding returns the encoding of the elements of PCollection p in the events.
func (b *builder) storedCoding(n *node, p string) (testCoding, error) {
	if b.whole[p] {
		return testCoding{whole: true}, nil
	}
	id := b.comps.GetPcollections()[p].GetCoderId()
	env := b.comps.GetEnvironments()[n.t.GetEnvironmentId()]
	if env == nil {
		env = b.comps.GetEnvironments()[b.consumerEnvironment(p)]
	}
	if hasSDK(env, baseGo) {
		runner, err := b.wire.Coder(id)
		return testCoding{runner: runner}, err
	}
	own, err := coder.Compile(b.comps.GetCoders(), id)
	return testCoding{original: own}, err
}

// consumerEnvironment returns the environment of a consumer of PCollection p, or "".
func (b *builder) consumerEnvironment(p string) string {
	for _, m := range append(slices.Clone(b.consumers[p]), b.sideConsumers[p]...) {
		if m.env != "" {
			return m.env
		}
	}
	return ""
}

// Played reports whether the plan has a TestStream, which drives the job's clock and whose events must stay in order.
func (p *Plan) Played() bool {
	return slices.ContainsFunc(p.Steps, func(s *Step) bool { return s.Kind == TestStream })
}
