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

// Stream identifies a logical stream of a bundle by the transform that reads or writes it and the timer family, which
// is "" for elements.
type Stream struct{ Transform, Family string }

// String returns the transform id and the timer family.
func (s Stream) String() string {
	if s.Family == "" {
		return s.Transform
	}
	return s.Transform + "/" + s.Family
}

// Descriptor is a ProcessBundleDescriptor with its input and output streams. It is immutable, and may be shared by workers.
type Descriptor struct {
	// Name is the stage's name, for errors.
	Name    string
	proto   *fnpb.ProcessBundleDescriptor
	inputs  []Stream // element streams first, then timer streams
	outputs []Stream
}

// NewDescriptor finds the streams of d, which must not be modified afterwards. Its sources and sinks must refer to
// [Services.Endpoint].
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

// Inputs returns the input streams: elements first, then timers. The caller must not modify them.
func (d *Descriptor) Inputs() []Stream { return d.inputs }

// find returns the index of a stream, or -1.
func find(streams []Stream, transform, family []byte) int {
	for i := range streams {
		if streams[i].Transform == string(transform) && streams[i].Family == string(family) {
			return i
		}
	}
	return -1
}
