package translate

import (
	"fmt"
	"slices"
	"strings"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/coder"
)

// These begin the capability by which an environment says of which SDK it is.
const (
	baseGo     = "beam:version:sdk_base:go"
	basePython = "beam:version:sdk_base:apache/beam_python"
)

func isOf(e *pipepb.Environment, base string) bool {
	return slices.ContainsFunc(e.GetCapabilities(), func(c string) bool { return strings.HasPrefix(c, base) })
}

// testCoding is how the elements of a test stream's output are stored in its events.
type testCoding struct {
	// twin is of elements that are stored as the wire has them, as Go's SDK does; own of those
	// that are stored as if nothing followed, as Java's and Python's do.
	twin, own *coder.Coder
	// whole elements need no more than their length in front.
	whole bool
}

// wire is an element as workers read it. Python's WindowedValueHolder stays what it is: a pickle, which only its own
// DirectRunner takes apart (transform_evaluator.py).
func (p testCoding) wire(element []byte) ([]byte, error) {
	if p.whole {
		return coder.AppendBytes(nil, element), nil
	}
	if p.own != nil {
		return p.own.Nest(nil, element)
	}
	end, err := p.twin.Skip(element)
	if err == nil && end != len(element) {
		err = coder.ErrMalformed
	}
	return element, err
}

// testStream reads the events of a test stream.
func (b *builder) testStream(n *node, s *Step) error {
	s.Tags = n.t.GetOutputs()
	s.Test = new(pipepb.TestStreamPayload)
	if err := proto.Unmarshal(n.t.GetSpec().GetPayload(), s.Test); err != nil {
		return refuse(n.t, "its payload is not a TestStreamPayload")
	}
	s.played = map[string]testCoding{}
	for tag, p := range s.Tags {
		var err error
		if s.played[tag], err = b.stored(n, p); err != nil {
			return refuse(n.t, "the output %q: %v", tag, err)
		}
	}
	for _, e := range s.Test.GetEvents() {
		if err := s.Event(e); err != nil {
			return refuse(n.t, "%v", err)
		}
	}
	return nil
}

// Event brings an event of a test stream into the form of the wire, and puts in the tag where
// SDKs leave it out, since there is one output only.
func (s *Step) Event(e *pipepb.TestStreamPayload_Event) error {
	if mark := e.GetWatermarkEvent(); mark != nil {
		return s.tagged(&mark.Tag)
	}
	add := e.GetElementEvent()
	if add == nil {
		return nil
	}
	if err := s.tagged(&add.Tag); err != nil {
		return err
	}
	for i, element := range add.GetElements() {
		wire, err := s.played[add.Tag].wire(element.GetEncodedElement())
		if err != nil {
			return fmt.Errorf("its element %d of the output %q: %w", i+1, add.GetTag(), err)
		}
		element.EncodedElement = wire
	}
	return nil
}

func (s *Step) tagged(tag *string) error {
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

// stored is how elements of PCollection p are stored.
func (b *builder) stored(n *node, p string) (testCoding, error) {
	if b.whole[p] {
		return testCoding{whole: true}, nil
	}
	id := b.comps.GetPcollections()[p].GetCoderId()
	env := b.comps.GetEnvironments()[n.t.GetEnvironmentId()]
	if env == nil {
		env = b.comps.GetEnvironments()[b.reader(p)]
	}
	if isOf(env, baseGo) {
		twin, err := b.wire.Coder(id)
		return testCoding{twin: twin}, err
	}
	own, err := coder.Compile(b.comps.GetCoders(), id)
	return testCoding{own: own}, err
}

// reader is an environment in which PCollection p is read, or "".
func (b *builder) reader(p string) string {
	for _, m := range append(slices.Clone(b.used[p]), b.sided[p]...) {
		if m.env != "" {
			return m.env
		}
	}
	return ""
}

// Played says whether a test stream is in the plan: it drives the job's clock, and its events have
// an order.
func (p *Plan) Played() bool {
	return slices.ContainsFunc(p.Steps, func(s *Step) bool { return s.Kind == TestStream })
}
