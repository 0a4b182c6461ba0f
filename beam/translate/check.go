package translate

import (
	"fmt"
	"slices"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/urn"
)

// check validates the coders, windowing strategies, environments and payloads of all nodes.
func (b *builder) check(*pipepb.Pipeline) error {
	windowings := map[string]bool{}
	for _, n := range b.nodes {
		for _, p := range append(n.inputs(), values(n.t.GetOutputs())...) {
			pc := b.comps.GetPcollections()[p]
			if _, err := b.wire.SDKCoderID(pc.GetCoderId()); err != nil {
				return reject(n.t, "PCollection %q: %v", p, err)
			}
			if id := pc.GetWindowingStrategyId(); !windowings[id] {
				if err := b.checkWindowing(id); err != nil {
					return reject(n.t, "PCollection %q: windowing strategy %q: %v", p, id, err)
				}
				windowings[id] = true
			}
		}
		if err := b.checkNode(n); err != nil {
			return err
		}
	}
	return nil
}

func (b *builder) checkWindowing(id string) error {
	s := b.comps.GetWindowingStrategies()[id]
	if s == nil {
		return fmt.Errorf("it is not in the pipeline's components")
	}
	if err := checkWindowing(s); err != nil {
		return err
	}
	known, err := b.wire.Window(s.GetWindowCoderId())
	if err != nil {
		return err
	}
	c, err := b.wire.Coder(known)
	if err == nil && !c.Kind().IsWindow() {
		err = fmt.Errorf("its window coder has the URN %s, which is not a window coder", b.wire.Proto(known).GetSpec().GetUrn())
	}
	return err
}

func (b *builder) checkNode(n *node) error {
	if n.executor == byRunner {
		return b.checkRunner(n)
	}
	if len(n.mains) != 1 {
		return reject(n.t, "it has %d main inputs, not 1", len(n.mains))
	}
	if err := b.resolveEnvironment(n); err != nil {
		return err
	}
	if n.pardo == nil {
		return nil
	}
	for _, local := range sorted(n.pardo.GetSideInputs()) {
		if n.t.GetInputs()[local] == "" {
			return reject(n.t, "its side input %q is not one of its inputs", local)
		}
		switch u := n.pardo.GetSideInputs()[local].GetAccessPattern().GetUrn(); u {
		case urn.SideInputIterable:
		case urn.SideInputMultimap:
			if c, err := b.wire.Coder(b.comps.GetPcollections()[n.sides[local]].GetCoderId()); err != nil || c.Kind() != coder.KV {
				return reject(n.t, "its side input %q is read by key, but does not consist of key-value pairs", local)
			}
		default:
			return reject(n.t, "its side input %q has the access pattern %q; only %s and %s are supported", local, u, urn.SideInputIterable, urn.SideInputMultimap)
		}
	}
	return b.checkState(n)
}

// resolveEnvironment determines n's environment, and rejects one that the runner cannot start.
func (b *builder) resolveEnvironment(n *node) error {
	envs := b.comps.GetEnvironments()
	if n.env == "" && len(envs) == 1 {
		n.env = sorted(envs)[0]
	}
	if n.env == "" {
		n.env = b.neighbour(n)
	}
	e := envs[n.env]
	if e == nil {
		return reject(n.t, "its environment %q is not in the components", n.env)
	}
	if r := checkEnvironment(n.env, e); r != nil {
		r.Transform = n.t.GetUniqueName()
		return r
	}
	return nil
}

// neighbour returns the environment of a producer of n's inputs, or else of a consumer of its outputs.
func (b *builder) neighbour(n *node) string {
	for _, p := range n.mains {
		if m := b.producer[p]; m != nil && m.executor != byRunner && m.env != "" {
			return m.env
		}
	}
	for _, p := range values(n.t.GetOutputs()) {
		for _, m := range b.consumers[p] {
			if m.executor != byRunner && m.env != "" {
				return m.env
			}
		}
	}
	return ""
}

// protocols lists the supported user state protocols.
var protocols = []string{urn.StateBag, urn.StateMultimap, urn.StateOrderedList}

func (b *builder) checkState(n *node) error {
	for _, local := range sorted(n.pardo.GetStateSpecs()) {
		s := n.pardo.GetStateSpecs()[local]
		p, ids := stateProtocol(s)
		if !slices.Contains(protocols, p) {
			return reject(n.t, "its state %q uses the protocol %q; only %v are supported", local, p, protocols)
		}
		if len(ids) == 0 {
			return reject(n.t, "its state %q is of an unknown kind", local)
		}
		for _, id := range ids {
			if _, err := b.wire.SDKCoderID(*id); err != nil {
				return reject(n.t, "its state %q: %v", local, err)
			}
		}
	}
	for _, family := range sorted(n.pardo.GetTimerFamilySpecs()) {
		s := n.pardo.GetTimerFamilySpecs()[family]
		if d := s.GetTimeDomain(); d != pipepb.TimeDomain_EVENT_TIME && d != pipepb.TimeDomain_PROCESSING_TIME {
			return reject(n.t, "its timer %q is in the time domain %v; only event time and processing time are supported", family, d)
		}
		c, err := b.wire.Coder(s.GetTimerFamilyCoderId())
		if err == nil && c.Kind() != coder.TimerKind {
			err = fmt.Errorf("coder %q is not a timer coder", s.GetTimerFamilyCoderId())
		}
		if err != nil {
			return reject(n.t, "its timer %q: %v", family, err)
		}
	}
	if f := n.pardo.GetOnWindowExpirationTimerFamilySpec(); f != "" && n.pardo.GetTimerFamilySpecs()[f] == nil {
		return reject(n.t, "its window expiration callback uses the timer %q, which it does not declare", f)
	}
	if n.root && n.t.GetSpec().GetUrn() == urn.ParDo && (n.stateful() || n.pardo.GetRequiresTimeSortedInput()) {
		if c, err := b.wire.Coder(b.comps.GetPcollections()[n.mains[0]].GetCoderId()); err != nil || c.Kind() != coder.KV {
			return reject(n.t, "it uses state, timers or per-key ordering, but its input does not consist of key-value pairs")
		}
	}
	return nil
}

// stateProtocol returns the protocol and the coders of a state spec. A multimap's key coder comes first.
func stateProtocol(s *pipepb.StateSpec) (protocol string, coders []*string) {
	protocol = s.GetProtocol().GetUrn()
	byKind := ""
	switch spec := s.GetSpec().(type) {
	case *pipepb.StateSpec_ReadModifyWriteSpec:
		byKind = urn.StateBag
		coders = []*string{&spec.ReadModifyWriteSpec.CoderId}
	case *pipepb.StateSpec_BagSpec:
		byKind = urn.StateBag
		coders = []*string{&spec.BagSpec.ElementCoderId}
	case *pipepb.StateSpec_CombiningSpec:
		byKind = urn.StateBag
		coders = []*string{&spec.CombiningSpec.AccumulatorCoderId}
	case *pipepb.StateSpec_MapSpec:
		byKind = urn.StateMultimap
		coders = []*string{&spec.MapSpec.KeyCoderId, &spec.MapSpec.ValueCoderId}
	case *pipepb.StateSpec_MultimapSpec:
		byKind = urn.StateMultimap
		coders = []*string{&spec.MultimapSpec.KeyCoderId, &spec.MultimapSpec.ValueCoderId}
	case *pipepb.StateSpec_SetSpec:
		byKind = urn.StateMultimap
		coders = []*string{&spec.SetSpec.ElementCoderId}
	case *pipepb.StateSpec_OrderedListSpec:
		byKind = urn.StateOrderedList
		coders = []*string{&spec.OrderedListSpec.ElementCoderId}
	}
	if protocol == "" {
		protocol = byKind
	}
	return protocol, coders
}

func (b *builder) checkRunner(n *node) error {
	ins, outs := len(n.mains), len(n.t.GetOutputs())
	switch n.kind {
	case Impulse:
		if ins != 0 || outs != 1 {
			return reject(n.t, "it has %d inputs and %d outputs, not 0 and 1", ins, outs)
		}
	case TestStream:
		test := new(pipepb.TestStreamPayload)
		if err := proto.Unmarshal(n.t.GetSpec().GetPayload(), test); err != nil {
			return reject(n.t, "its payload is not a TestStreamPayload")
		}
		if e := test.GetEndpoint(); e.GetUrl() != "" && (len(test.GetEvents()) > 0 || e.GetAuthentication() != nil) {
			return reject(n.t, "its events come from the service at %s: the service must not require authentication, and the pipeline must not contain events too", e.GetUrl())
		}
		if ins != 0 {
			return reject(n.t, "it has %d inputs, not 0", ins)
		}
	case Flatten:
		if outs != 1 {
			return reject(n.t, "it has %d outputs, not 1", outs)
		}
	default:
		if ins != 1 || outs != 1 {
			return reject(n.t, "it has %d inputs and %d outputs, not 1 and 1", ins, outs)
		}
	}
	if n.kind == Group {
		return b.checkGroup(n)
	}
	return nil
}

// checkGroup requires KV input and KV<key, iterable> output.
func (b *builder) checkGroup(n *node) error {
	in, err := b.wire.Coder(b.comps.GetPcollections()[n.mains[0]].GetCoderId())
	if err != nil {
		return reject(n.t, "%v", err)
	}
	if in.Kind() != coder.KV {
		return reject(n.t, "its input does not consist of key-value pairs: give it the coder %s", urn.CoderKV)
	}
	out, err := b.wire.Coder(b.comps.GetPcollections()[values(n.t.GetOutputs())[0]].GetCoderId())
	if err != nil {
		return reject(n.t, "%v", err)
	}
	if out.Kind() != coder.KV || out.Part(1).Kind() != coder.Iterable && out.Part(1).Kind() != coder.StateBackedIterable {
		return reject(n.t, "its output does not consist of pairs of a key and an iterable: give it the coders %s and %s", urn.CoderKV, urn.CoderIterable)
	}
	return nil
}
