package translate

import (
	"fmt"
	"maps"
	"slices"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
)

// maxComposites limits the nesting depth of composite transforms.
const maxComposites = 500

// collect finds the leaf transforms, starting at the roots.
func (b *builder) collect(p *pipepb.Pipeline) error {
	all := b.comps.GetTransforms()
	roots := p.GetRootTransformIds()
	if len(roots) == 0 {
		within := map[string]bool{}
		for _, t := range all {
			for _, sub := range t.GetSubtransforms() {
				within[sub] = true
			}
		}
		for _, id := range sorted(all) {
			if !within[id] {
				roots = append(roots, id)
			}
		}
	}
	seen := map[string]bool{}
	for _, id := range roots {
		if err := b.walk(id, seen, 0); err != nil {
			return err
		}
	}
	tests := 0
	for _, n := range b.nodes {
		if n.executor == byRunner && n.kind == TestStream {
			tests++
			if tests > 1 {
				return reject(n.t, "a pipeline can have only one test stream; put all events into one")
			}
		}
	}
	return nil
}

// walk adds the leaves of transform id.
func (b *builder) walk(id string, seen map[string]bool, depth int) error {
	t := b.comps.GetTransforms()[id]
	switch {
	case t == nil:
		return &Refusal{Why: fmt.Sprintf("transform id %q is referenced, but is not in the pipeline's components", id)}
	case seen[id]:
		return reject(t, "it is part of two composites, or of itself")
	case depth > maxComposites:
		return reject(t, "composites are nested more than %d deep", maxComposites)
	}
	seen[id] = true
	u := t.GetSpec().GetUrn()
	if u == urn.CombinePerKey {
		if lifted, err := b.lift(id, t); lifted || err != nil {
			return err
		}
	}
	how := transforms[u]
	if how.by == never && len(t.GetSubtransforms()) == 0 {
		return reject(t, "no SDK runs this primitive any more; submit without use_deprecated_read, so that it becomes a splittable DoFn")
	}
	if how.by == byEither && len(t.GetSubtransforms()) == 0 {
		how.by = bySDK
	}
	switch how.by {
	case byRunner, bySDK:
		return b.leaf(id, t, how.by, how.kind)
	}
	for _, sub := range t.GetSubtransforms() {
		if err := b.walk(sub, seen, depth+1); err != nil {
			return err
		}
	}
	if len(t.GetSubtransforms()) == 0 {
		return b.checkEmptyComposite(t)
	}
	return nil
}

// checkEmptyComposite validates a composite without subtransforms. It may pass its inputs through, or be a CreateView
// whose readers use its input directly. It may not produce a new PCollection.
func (b *builder) checkEmptyComposite(t *pipepb.PTransform) error {
	if t.GetSpec().GetUrn() == urn.CreateView {
		return nil
	}
	inputs := values(t.GetInputs())
	for _, out := range values(t.GetOutputs()) {
		if !slices.Contains(inputs, out) {
			return reject(t, "the runner does not support this transform, and it has no subtransforms; "+
				"expand it when the pipeline is constructed, for example with an expansion service")
		}
	}
	return nil
}

// leaf adds a node for a leaf transform, or the expansion of a splittable DoFn.
func (b *builder) leaf(id string, t *pipepb.PTransform, by executor, kind Kind) error {
	t = proto.CloneOf(t)
	t.Subtransforms = nil
	n, err := b.node(id, t, by, kind)
	if err != nil {
		return err
	}
	if n.pardo.GetRestrictionCoderId() == "" || t.GetSpec().GetUrn() != urn.ParDo {
		return nil
	}
	b.nodes = b.nodes[:len(b.nodes)-1]
	return b.split(n)
}

// pcollection adds a PCollection with the given coder, and the windowing and boundedness of like.
func (b *builder) pcollection(id, name, coder string, like *pipepb.PCollection) string {
	id = fresh(b.comps.GetPcollections(), id)
	b.comps.Pcollections[id] = &pipepb.PCollection{
		UniqueName: name, CoderId: coder, IsBounded: like.GetIsBounded(), WindowingStrategyId: like.GetWindowingStrategyId(),
	}
	return id
}

// fresh returns id, extended if necessary so that it is not a key of m.
func fresh[V any](m map[string]V, id string) string {
	for {
		if _, taken := m[id]; !taken {
			return id
		}
		id += "'"
	}
}

// part adds a node of the expansion of transform id.
func (b *builder) part(id, suffix, u string, t *pipepb.PTransform, payload []byte, inputs, outputs map[string]string) error {
	how := transforms[u]
	p := &pipepb.PTransform{
		UniqueName: t.GetUniqueName() + "/" + suffix, Spec: &pipepb.FunctionSpec{Urn: u, Payload: payload},
		Inputs: inputs, Outputs: outputs, EnvironmentId: t.GetEnvironmentId(), DisplayData: t.GetDisplayData(), Annotations: t.GetAnnotations(),
	}
	if how.by == byRunner {
		p.EnvironmentId = ""
	}
	partID := fresh(b.comps.GetTransforms(), id+"/"+suffix)
	b.comps.Transforms[partID] = p
	_, err := b.node(partID, p, how.by, how.kind)
	return err
}

// split expands a splittable DoFn into its three phases: pair each element with a restriction, split and size the
// restrictions, and process them. The restrictions are rebalanced across tasks before the last phase.
func (b *builder) split(n *node) error {
	if n.stateful() {
		return reject(n.t, "a DoFn cannot both be splittable and use state or timers; split first, and keep the state in a downstream DoFn")
	}
	if len(n.mains) != 1 || b.comps.GetPcollections()[n.mains[0]] == nil {
		return reject(n.t, "a ParDo must have one main input in the pipeline's components, not %d", len(n.mains))
	}
	main := ""
	like := b.comps.GetPcollections()[n.mains[0]]
	for local := range n.t.GetInputs() {
		if _, side := n.sides[local]; !side {
			main = local
		}
	}
	with := func(p string) map[string]string {
		in := maps.Clone(n.t.GetInputs())
		in[main] = p
		return in
	}
	pair := b.wire.Add("pair of "+n.id, urn.CoderKV, like.GetCoderId(), n.pardo.GetRestrictionCoderId())
	sized := b.wire.Add("sized of "+n.id, urn.CoderKV, pair, b.wire.Add("double", urn.CoderDouble))
	paired := b.pcollection(n.id+"/paired", n.t.GetUniqueName()+"/Paired", pair, like)
	ready := b.pcollection(n.id+"/sized", n.t.GetUniqueName()+"/Sized", sized, like)
	payload := n.t.GetSpec().GetPayload()
	b.names[n.name]--
	if err := b.part(n.id, "Pair", urn.SDFPair, n.t, payload, with(n.mains[0]), map[string]string{"i0": paired}); err != nil {
		return err
	}
	if err := b.part(n.id, "Split", urn.SDFSplit, n.t, payload, with(paired), map[string]string{"i0": ready}); err != nil {
		return err
	}
	return b.part(n.id, "Process", urn.SDFProcess, n.t, payload, with(ready), n.t.GetOutputs())
}

// lift performs combiner lifting: it expands a CombinePerKey so that it pre-combines before the shuffle. It declines
// where that could change the result: if windows merge, if a trigger counts elements, or if the combine has side
// inputs.
func (b *builder) lift(id string, t *pipepb.PTransform) (bool, error) {
	if len(t.GetInputs()) != 1 || len(t.GetOutputs()) != 1 || t.GetEnvironmentId() == "" {
		return false, nil
	}
	in, out := values(t.GetInputs())[0], values(t.GetOutputs())[0]
	from, to := b.comps.GetPcollections()[in], b.comps.GetPcollections()[out]
	kv := b.comps.GetCoders()[from.GetCoderId()]
	windowing := b.comps.GetWindowingStrategies()[from.GetWindowingStrategyId()]
	if from == nil || to == nil || kv.GetSpec().GetUrn() != urn.CoderKV || len(kv.GetComponentCoderIds()) != 2 ||
		windowing == nil || windowing.GetMergeStatus() == pipepb.MergeStatus_NEEDS_MERGE {
		return false, nil
	}
	left := maxTriggers
	if checkTrigger(windowing.GetTrigger(), maxTriggerDepth, &left) != nil || needsEveryElement(windowing.GetTrigger()) {
		return false, nil
	}
	combine := new(pipepb.CombinePayload)
	if err := proto.Unmarshal(t.GetSpec().GetPayload(), combine); err != nil {
		return false, reject(t, "its payload is not a CombinePayload")
	}
	key, acc := kv.GetComponentCoderIds()[0], combine.GetAccumulatorCoderId()
	single := b.wire.Add("accumulator of "+id, urn.CoderKV, key, acc)
	many := b.wire.Add("accumulators of "+id, urn.CoderKV, key, b.wire.Add("iterable of "+id, urn.CoderIterable, acc))
	name := t.GetUniqueName()
	pre := b.pcollection(id+"/precombined", name+"/Precombined", single, from)
	grouped := b.pcollection(id+"/grouped", name+"/Grouped", many, to)
	merged := b.pcollection(id+"/merged", name+"/Merged", single, to)
	for _, p := range []struct{ suffix, urn, in, out string }{
		{"Precombine", urn.CombinePerKeyPrecombine, in, pre},
		{"Group", urn.GroupByKey, pre, grouped},
		{"Merge", urn.CombinePerKeyMergeAccumulators, grouped, merged},
		{"Extract", urn.CombinePerKeyExtractOutputs, merged, out},
	} {
		payload := t.GetSpec().GetPayload()
		if p.urn == urn.GroupByKey {
			payload = nil
		}
		if err := b.part(id, p.suffix, p.urn, t, payload, map[string]string{"i0": p.in}, map[string]string{"i0": p.out}); err != nil {
			return false, err
		}
	}
	return true, nil
}
