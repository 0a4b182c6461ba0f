package fnapi

import (
	"fmt"
	"slices"
	"strings"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
)

// Stream names a stream of a bundle: the transform that reads or writes it, and the timer
// family, "" where it carries elements.
type Stream struct{ Transform, Family string }

// String is the transform's name, and the family's.
func (s Stream) String() string {
	if s.Family == "" {
		return s.Transform
	}
	return s.Transform + "/" + s.Family
}

// Descriptor is a ProcessBundleDescriptor with what its bundles need to know of it. It
// never changes, and may be used with many workers.
type Descriptor struct {
	// Name is what errors call it: the stage's name.
	Name    string
	proto   *fnpb.ProcessBundleDescriptor
	inputs  []Stream // the timers' are behind those of elements
	outputs []Stream
}

// NewDescriptor looks at d, which must not be changed any more. Its sources and sinks have
// to name the endpoint of the services, see [Services.Endpoint].
func NewDescriptor(name string, d *fnpb.ProcessBundleDescriptor) (*Descriptor, error) {
	if d.GetId() == "" {
		return nil, fmt.Errorf("fnapi: the descriptor of %q has no id", name)
	}
	r := &Descriptor{Name: name, proto: d}
	var timers []Stream
	for id, t := range d.GetTransforms() {
		switch t.GetSpec().GetUrn() {
		case urn.DataSource:
			r.inputs = append(r.inputs, Stream{Transform: id})
		case urn.DataSink:
			r.outputs = append(r.outputs, Stream{Transform: id})
		case urn.ParDo, urn.SDFProcess:
			var p pipepb.ParDoPayload
			if err := proto.Unmarshal(t.GetSpec().GetPayload(), &p); err != nil {
				return nil, fmt.Errorf("fnapi: descriptor %s, transform %s (%q): payload of %s: %w",
					d.GetId(), id, t.GetUniqueName(), t.GetSpec().GetUrn(), err)
			}
			for family := range p.GetTimerFamilySpecs() {
				timers = append(timers, Stream{id, family})
			}
		}
	}
	if len(r.inputs) == 0 {
		return nil, fmt.Errorf("fnapi: descriptor %s of %q has no source: a transform %s must provide the input", d.GetId(), name, urn.DataSource)
	}
	order := func(a, b Stream) int { return strings.Compare(a.String(), b.String()) }
	slices.SortFunc(r.inputs, order)
	slices.SortFunc(r.outputs, order)
	slices.SortFunc(timers, order)
	r.inputs = append(r.inputs, timers...)
	r.outputs = append(r.outputs, timers...)
	return r, nil
}

// ID is the descriptor's id.
func (d *Descriptor) ID() string { return d.proto.GetId() }

// Proto is the descriptor as the worker gets it. It must not be changed.
func (d *Descriptor) Proto() *fnpb.ProcessBundleDescriptor { return d.proto }

// Inputs are the streams that go in: elements first, then timers. They must not be changed.
func (d *Descriptor) Inputs() []Stream { return d.inputs }

// Outputs are the streams that come out: elements first, then timers. They must not be
// changed.
func (d *Descriptor) Outputs() []Stream { return d.outputs }

// find returns the place of a stream among some, -1 if it is not there.
func find(streams []Stream, transform, family []byte) int {
	for i := range streams {
		if streams[i].Transform == string(transform) && streams[i].Family == string(family) {
			return i
		}
	}
	return -1
}
