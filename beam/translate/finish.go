package translate

import (
	"slices"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/urn"
)

// finish turns the vertices into the steps of the plan.
func (b *builder) finish(*pipepb.Pipeline) error {
	b.plan = &Plan{Collections: map[string]*Collection{}, Environments: map[string]*pipepb.Environment{}}
	for _, v := range b.sortedVertices() {
		step := b.runner
		if v.stage {
			step = b.stage
		}
		s, err := step(v)
		if err != nil {
			return err
		}
		b.plan.Steps = append(b.plan.Steps, s)
	}
	return nil
}

// runner returns the step for a runner node.
func (b *builder) runner(v *vertex) (*Step, error) {
	n := v.nodes[0]
	s := &Step{Name: n.name, Kind: n.kind, Inputs: n.mains}
	for _, p := range append(slices.Clone(n.mains), values(n.t.GetOutputs())...) {
		if _, err := b.collection(p); err != nil {
			return nil, err
		}
	}
	s.Outputs = b.outputs(v)
	switch n.kind {
	case Group:
		s.Exchange = ByKey
		var err error
		if s.Merge, err = b.merging(n, b.plan.Collections[n.mains[0]]); err != nil {
			return nil, err
		}
	case Reshuffle:
		s.Exchange = Spread
		if n.t.GetSpec().GetUrn() == urn.RedistributeByKey {
			s.Exchange = ByKey
			if b.plan.Collections[n.mains[0]].Value.Kind() != coder.KV {
				return nil, reject(n.t, "its input does not consist of key-value pairs: give it the coder %s", urn.CoderKV)
			}
		}
		if u := n.t.GetSpec().GetUrn(); u != urn.Reshuffle {
			p := new(pipepb.RedistributePayload)
			if err := proto.Unmarshal(n.t.GetSpec().GetPayload(), p); err != nil {
				return nil, reject(n.t, "its payload is not a RedistributePayload")
			}
			s.Duplicates = p.GetAllowDuplicates()
		}
	case TestStream:
		if err := b.testStream(n, s); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// outputs returns the PCollections of v that other steps read.
func (b *builder) outputs(v *vertex) (found []string) {
	for _, n := range v.nodes {
		for _, p := range values(n.t.GetOutputs()) {
			outside := func(m *node) bool { return b.vertexOf[m] != v }
			if slices.ContainsFunc(b.consumers[p], outside) || len(b.sideConsumers[p]) > 0 {
				found = append(found, p)
			}
		}
	}
	return found
}

// stage returns the step for a fused stage.
func (b *builder) stage(v *vertex) (*Step, error) {
	first := v.nodes[0]
	step := &Step{Name: first.name, Kind: Run, Inputs: []string{v.input}, Stage: &Stage{Environment: v.env}}
	st := step.Stage
	b.plan.Environments[v.env] = b.comps.GetEnvironments()[v.env]
	in, err := b.collection(v.input)
	if err != nil {
		return nil, err
	}
	x, err := b.bundle(in, v.env)
	if err != nil {
		return nil, err
	}
	for _, n := range v.nodes {
		x.add(n)
		if err := b.describe(st, n); err != nil {
			return nil, err
		}
	}
	for _, p := range b.outputs(v) {
		c, err := b.collection(p)
		if err != nil {
			return nil, err
		}
		x.sink(p, c)
		step.Outputs = append(step.Outputs, p)
	}
	st.Bundle = x.finish()
	switch {
	case st.Splittable != "":
		step.Exchange = Spread
		if b.hasCapability(v.env, urn.SDFTruncate) {
			st.Truncate, err = b.truncate(st, first, in)
		}
	case st.Keyed || st.SortedInput:
		step.Exchange = ByKey
	}
	return step, err
}

// describe adds n's side inputs, state, timers and requirements to the stage.
func (b *builder) describe(st *Stage, n *node) error {
	st.Transforms = append(st.Transforms, Transform{ID: n.id, Name: n.name, URN: n.t.GetSpec().GetUrn()})
	if n.pardo == nil {
		return nil
	}
	st.Keyed = st.Keyed || n.stateful()
	st.StableInput = st.StableInput || n.pardo.GetRequiresStableInput()
	st.SortedInput = st.SortedInput || n.pardo.GetRequiresTimeSortedInput()
	st.Finalises = st.Finalises || n.pardo.GetRequestsFinalization()
	if n.t.GetSpec().GetUrn() == urn.SDFProcess {
		st.Splittable = n.id
		st.Unbounded = slices.ContainsFunc(values(n.t.GetOutputs()), b.unbounded)
	}
	if err := b.describeSides(st, n.id, n); err != nil {
		return err
	}
	for _, local := range sorted(n.pardo.GetStateSpecs()) {
		s := State{Transform: n.id, Local: local}
		spec := n.pardo.GetStateSpecs()[local]
		var ids []*string
		s.Protocol, ids = stateProtocol(spec)
		last, err := b.wire.Coder(*ids[len(ids)-1])
		if err != nil {
			return reject(n.t, "its state %q: %v", local, err)
		}
		s.Value = last
		if s.Protocol == urn.StateMultimap {
			if s.Key, err = b.wire.Coder(*ids[0]); err != nil {
				return reject(n.t, "its state %q: %v", local, err)
			}
			if len(ids) == 1 {
				s.Value = nil // a set stores only keys
			}
		}
		st.States = append(st.States, s)
	}
	for _, family := range sorted(n.pardo.GetTimerFamilySpecs()) {
		spec := n.pardo.GetTimerFamilySpecs()[family]
		c, err := b.wire.Coder(spec.GetTimerFamilyCoderId())
		if err != nil {
			return reject(n.t, "its timer %q: %v", family, err)
		}
		st.Timers = append(st.Timers, Timer{
			Transform: n.id, Family: family, Domain: spec.GetTimeDomain(), Coder: c,
			Expiration: family == n.pardo.GetOnWindowExpirationTimerFamilySpec(),
		})
	}
	return nil
}

// describeSides adds n's side inputs under the transform id that state requests will use.
func (b *builder) describeSides(st *Stage, id string, n *node) error {
	for _, local := range sorted(n.sides) {
		c, err := b.collection(n.sides[local])
		if err != nil {
			return err
		}
		spec := n.pardo.GetSideInputs()[local]
		st.Sides = append(st.Sides, Side{
			Transform: id, Local: local, Collection: c.ID,
			Access: spec.GetAccessPattern().GetUrn(),
		})
	}
	return nil
}

// truncate returns the bundle that truncates the restrictions of process when the job is drained.
func (b *builder) truncate(st *Stage, process *node, in *Collection) (*Bundle, error) {
	t := proto.CloneOf(process.t)
	t.UniqueName = process.t.GetUniqueName() + "/Truncate"
	t.Spec.Urn = urn.SDFTruncate
	out := b.pcollection(in.ID+"/truncated", t.GetUniqueName(), b.comps.GetPcollections()[in.ID].GetCoderId(), b.comps.GetPcollections()[in.ID])
	t.Outputs = map[string]string{"i0": out}
	n := &node{
		id: fresh(b.comps.GetTransforms(), process.id+"/truncate"), t: t, env: process.env,
		mains: process.mains, sides: process.sides, pardo: process.pardo,
	}
	if err := b.describeSides(st, n.id, n); err != nil {
		return nil, err
	}
	x, err := b.bundle(in, process.env)
	if err != nil {
		return nil, err
	}
	x.add(n)
	x.sink(out, in)
	return x.finish(), nil
}
