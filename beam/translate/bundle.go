package translate

import (
	"fmt"
	"slices"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
)

// bundleBuilder builds a bundle descriptor.
type bundleBuilder struct {
	*Bundle
	b      *builder
	coders []string // the coders that the descriptor refers to
}

// emptyBundle starts a descriptor without transforms.
func (b *builder) emptyBundle() *bundleBuilder {
	return &bundleBuilder{b: b, Bundle: &Bundle{
		coders: map[string]string{},
		desc: &fnpb.ProcessBundleDescriptor{
			Transforms: map[string]*pipepb.PTransform{}, Pcollections: map[string]*pipepb.PCollection{},
			WindowingStrategies: map[string]*pipepb.WindowingStrategy{}, Environments: map[string]*pipepb.Environment{},
		},
	}}
}

// bundle starts a descriptor that reads the collection input in environment env.
func (b *builder) bundle(input *Collection, env string) (*bundleBuilder, error) {
	x := b.emptyBundle()
	worker := input.sdkCoder
	if m := b.producer[input.ID]; m.executor == byRunner && m.kind == Group && b.hasCapability(env, urn.CoderStateBackedIterable) {
		pair, err := b.wire.StateBacked(b.comps.GetPcollections()[input.ID].GetCoderId())
		if err == nil {
			worker, err = b.wire.Windowed(pair, input.Windowing.GetWindowCoderId())
		}
		if err != nil {
			return nil, reject(m.t, "%v", err)
		}
		x.Backed = true
	}
	x.Source = x.port(urn.DataSource, "source/"+input.ID, worker)
	x.desc.Transforms[x.Source].Outputs = map[string]string{"i0": input.ID}
	x.addExternal(input.ID)
	return x, nil
}

// hasCapability reports whether an environment's SDK declares a capability.
func (b *builder) hasCapability(env, capability string) bool {
	return slices.Contains(b.comps.GetEnvironments()[env].GetCapabilities(), capability)
}

// port adds a data source or sink transform and records its coder. Its payload is set later, with the endpoint.
func (x *bundleBuilder) port(u, id, worker string) string {
	id = fresh(x.b.comps.GetTransforms(), id)
	x.desc.Transforms[id] = &pipepb.PTransform{UniqueName: id, Spec: &pipepb.FunctionSpec{Urn: u}}
	x.Bundle.coders[id] = worker
	x.coders = append(x.coders, worker)
	return id
}

// sink adds a data sink that outputs PCollection p as collection c.
func (x *bundleBuilder) sink(p string, c *Collection) {
	id := x.port(urn.DataSink, "sink/"+c.ID, c.sdkCoder)
	x.desc.Transforms[id].Inputs = map[string]string{"i0": p}
	x.Sinks = append(x.Sinks, Sink{Transform: id, Collection: c.ID})
}

// add adds a transform and all components that it refers to.
func (x *bundleBuilder) add(n *node) {
	t := proto.CloneOf(n.t)
	t.EnvironmentId = ""
	if x.b.comps.GetEnvironments()[n.env] != nil {
		t.EnvironmentId = n.env
		x.environment(n.env)
	}
	if n.pardo != nil {
		t.Spec.Payload = x.payload(n)
		x.coders = append(x.coders, n.pardo.GetRestrictionCoderId())
	}
	switch t.GetSpec().GetUrn() {
	case urn.CombinePerKeyPrecombine, urn.CombinePerKeyMergeAccumulators, urn.CombinePerKeyExtractOutputs,
		urn.CombinePerKeyConvertToAccumulators, urn.CombineGroupedValues:
		c := new(pipepb.CombinePayload)
		if proto.Unmarshal(t.GetSpec().GetPayload(), c) == nil {
			x.coders = append(x.coders, c.GetAccumulatorCoderId())
		}
	}
	x.desc.Transforms[n.id] = t
	for _, p := range values(n.sides) {
		x.addExternal(p)
	}
	for _, p := range n.mains {
		x.addInternal(p)
	}
	for _, p := range values(t.GetOutputs()) {
		x.addInternal(p)
	}
}

// payload returns n's ParDo payload, with wire coders for its state and timers.
func (x *bundleBuilder) payload(n *node) []byte {
	p := proto.CloneOf(n.pardo)
	for _, s := range p.GetStateSpecs() {
		_, ids := stateProtocol(s)
		for _, id := range ids {
			*id = x.wireCoder(*id)
		}
	}
	for _, s := range p.GetTimerFamilySpecs() {
		s.TimerFamilyCoderId = x.wireCoder(s.GetTimerFamilyCoderId())
		x.timers = true
	}
	return marshal(p)
}

// wireCoder returns the wire coder for a coder that has been validated.
func (x *bundleBuilder) wireCoder(id string) string {
	to, err := x.b.wire.SDKCoderID(id)
	if err != nil {
		panic("translate: a coder was not checked: " + err.Error())
	}
	x.coders = append(x.coders, to)
	return to
}

// addExternal adds a PCollection that the runner supplies, with its wire coder.
func (x *bundleBuilder) addExternal(p string) {
	if x.desc.Pcollections[p] != nil {
		return
	}
	c := x.sdkPCollection(p)
	c.CoderId = x.wireCoder(c.GetCoderId())
	x.desc.Pcollections[p] = c
	x.windowing(c.GetWindowingStrategyId())
}

// sdkPCollection returns PCollection p as the descriptor declares it. SDKs interpret a windowed value coder as the
// coder of the whole element, header included. If the values are themselves windowed values, the coder therefore needs
// a second, outer windowed value coder.
func (x *bundleBuilder) sdkPCollection(p string) *pipepb.PCollection {
	c := proto.CloneOf(x.b.comps.GetPcollections()[p])
	switch x.b.wire.Proto(c.GetCoderId()).GetSpec().GetUrn() {
	case urn.CoderWindowedValue, urn.CoderParamWindowedValue:
		window := x.b.comps.GetWindowingStrategies()[c.GetWindowingStrategyId()].GetWindowCoderId()
		whole, err := x.b.wire.Windowed(c.GetCoderId(), window)
		if err != nil {
			panic("translate: a coder was not checked: " + err.Error())
		}
		c.CoderId = whole
	}
	return c
}

// addInternal adds a PCollection that stays within the worker.
func (x *bundleBuilder) addInternal(p string) {
	if x.desc.Pcollections[p] != nil {
		return
	}
	c := x.sdkPCollection(p)
	x.coders = append(x.coders, c.GetCoderId())
	x.desc.Pcollections[p] = c
	x.windowing(c.GetWindowingStrategyId())
}

func (x *bundleBuilder) windowing(id string) {
	if x.desc.WindowingStrategies[id] != nil {
		return
	}
	s := x.b.strategy(id)
	x.desc.WindowingStrategies[id] = s
	x.coders = append(x.coders, s.GetWindowCoderId())
	x.environment(s.GetEnvironmentId())
}

func (x *bundleBuilder) environment(id string) {
	if e := x.b.comps.GetEnvironments()[id]; e != nil {
		x.desc.Environments[id] = e
	}
}

// finish adds the referenced coders and returns the bundle.
func (x *bundleBuilder) finish() *Bundle {
	x.desc.Coders = x.b.wire.Closure(x.coders...)
	return x.Bundle
}

// strategy returns a copy of a windowing strategy with the wire's window coder.
func (b *builder) strategy(id string) *pipepb.WindowingStrategy {
	s := proto.CloneOf(b.comps.GetWindowingStrategies()[id])
	window, err := b.wire.Window(s.GetWindowCoderId())
	if err != nil {
		panic("translate: a window coder was not checked: " + err.Error())
	}
	s.WindowCoderId = window
	return s
}

// collection returns the Collection that carries PCollection p between steps.
func (b *builder) collection(p string) (*Collection, error) {
	if c := b.plan.Collections[p]; c != nil {
		return c, nil
	}
	pc := b.comps.GetPcollections()[p]
	c := &Collection{ID: p, Name: pc.GetUniqueName(), Windowing: b.strategy(pc.GetWindowingStrategyId())}
	c.Python = hasSDK(b.comps.GetEnvironments()[c.Windowing.GetEnvironmentId()], basePython)
	c.Bounded = pc.GetIsBounded() != pipepb.IsBounded_UNBOUNDED
	var err error
	if c.sdkCoder, err = b.wire.Windowed(pc.GetCoderId(), c.Windowing.GetWindowCoderId()); err == nil {
		c.Windowed, err = b.wire.Coder(c.sdkCoder)
	}
	if err != nil {
		return nil, fmt.Errorf("pipeline: PCollection %q: %w", p, err)
	}
	c.Value = c.Windowed.Part(0)
	b.plan.Collections[p] = c
	return c, nil
}
