package translate

import (
	"slices"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/urn"
)

// node is a leaf transform of the pipeline.
type node struct {
	id       string
	name     string // unique and stable
	t        *pipepb.PTransform
	executor executor
	kind     Kind
	env      string
	mains    []string          // main inputs, sorted by local name
	sides    map[string]string // side inputs, by local name
	pardo    *pipepb.ParDoPayload
	// root says that the node must be the first in its stage.
	root bool
	at   int // position in topological order
}

// stateful reports whether n has user state or timers.
func (n *node) stateful() bool {
	return len(n.pardo.GetStateSpecs())+len(n.pardo.GetTimerFamilySpecs()) > 0
}

// rewindows reports whether n changes the windows of its elements.
func (n *node) rewindows() bool {
	u := n.t.GetSpec().GetUrn()
	return u == urn.WindowInto || u == urn.MapWindows || u == urn.MergeWindows
}

// builder builds a plan. It owns comps, a copy of the pipeline's components, and adds to it.
type builder struct {
	comps *pipepb.Components
	wire  *coder.Wire
	nodes []*node
	names map[string]int
	// producer, consumers and sideConsumers are indexed by PCollection.
	producer                 map[string]*node
	consumers, sideConsumers map[string][]*node
	// whole has the TestStream outputs whose elements only the SDK can parse.
	whole map[string]bool

	vertices []*vertex
	vertexOf map[*node]*vertex
	plan     *Plan
}

// New translates a pipeline into a plan.
func New(p *pipepb.Pipeline) (*Plan, error) {
	b := &builder{
		comps: proto.CloneOf(p.GetComponents()), names: map[string]int{}, vertexOf: map[*node]*vertex{}, whole: map[string]bool{},
	}
	if b.comps == nil {
		b.comps = new(pipepb.Components)
	}
	b.wire = coder.NewWire(b.comps.GetCoders())
	if err := checkRequirements(p); err != nil {
		return nil, err
	}
	for _, do := range []func(*pipepb.Pipeline) error{
		b.collect, b.connect, b.order, b.check, b.alignCoders, b.connect, b.order, b.fuse, b.finish,
	} {
		if err := do(p); err != nil {
			return nil, err
		}
	}
	return b.plan, nil
}

// node adds a leaf.
func (b *builder) node(id string, t *pipepb.PTransform, by executor, kind Kind) (*node, error) {
	n := &node{id: id, name: b.unique(t.GetUniqueName(), id), t: t, executor: by, kind: kind, env: t.GetEnvironmentId()}
	switch u := t.GetSpec().GetUrn(); u {
	case urn.ParDo, urn.SDFPair, urn.SDFSplit, urn.SDFProcess, urn.SDFTruncate:
		n.pardo = new(pipepb.ParDoPayload)
		if err := proto.Unmarshal(t.GetSpec().GetPayload(), n.pardo); err != nil {
			return nil, reject(t, "its payload is not a ParDoPayload")
		}
		n.root = n.stateful() || n.pardo.GetRequiresTimeSortedInput() || n.pardo.GetRequiresStableInput() || u == urn.SDFProcess
	}
	for _, local := range sorted(t.GetInputs()) {
		if _, side := n.pardo.GetSideInputs()[local]; !side {
			n.mains = append(n.mains, t.GetInputs()[local])
			continue
		}
		if n.sides == nil {
			n.sides = map[string]string{}
		}
		n.sides[local] = t.GetInputs()[local]
	}
	b.nodes = append(b.nodes, n)
	return n, nil
}

// unique returns name, with a suffix if it is already in use.
func (b *builder) unique(name, id string) string {
	if name == "" {
		name = id
	}
	b.names[name]++
	if b.names[name] == 1 {
		return name
	}
	return b.unique(name+"#", id)
}

// connect finds the producer and the consumers of each PCollection.
func (b *builder) connect(*pipepb.Pipeline) error {
	b.producer = map[string]*node{}
	b.consumers = map[string][]*node{}
	b.sideConsumers = map[string][]*node{}
	for _, n := range b.nodes {
		for _, local := range sorted(n.t.GetOutputs()) {
			p := n.t.GetOutputs()[local]
			if b.comps.GetPcollections()[p] == nil {
				return reject(n.t, "its output %q is PCollection %q, which is not in the pipeline's components", local, p)
			}
			if other := b.producer[p]; other != nil {
				return reject(n.t, "its output %q is PCollection %q, which %q also produces", local, p, other.name)
			}
			b.producer[p] = n
		}
	}
	for _, n := range b.nodes {
		for _, p := range n.mains {
			b.consumers[p] = append(b.consumers[p], n)
		}
		for _, local := range sorted(n.sides) {
			b.sideConsumers[n.sides[local]] = append(b.sideConsumers[n.sides[local]], n)
		}
	}
	for _, n := range b.nodes {
		for _, p := range append(slices.Clone(n.mains), values(n.sides)...) {
			if b.producer[p] == nil {
				return reject(n.t, "it reads PCollection %q, which no transform produces", p)
			}
		}
	}
	return nil
}

// values returns m's values, sorted by key.
func values(m map[string]string) (all []string) {
	for _, k := range sorted(m) {
		all = append(all, m[k])
	}
	return all
}

// inputs returns n's main and side inputs.
func (n *node) inputs() []string { return append(slices.Clone(n.mains), values(n.sides)...) }

// order sorts the nodes topologically, breaking ties by their order in the pipeline.
func (b *builder) order(*pipepb.Pipeline) error {
	for i, n := range b.nodes {
		n.at = i
	}
	inDegree := map[*node]int{}
	ready := &heap{}
	for _, n := range b.nodes {
		if inDegree[n] = len(n.inputs()); inDegree[n] == 0 {
			ready.push(n.at)
		}
	}
	var done []*node
	for len(*ready) > 0 {
		n := b.nodes[ready.pop()]
		done = append(done, n)
		for _, p := range values(n.t.GetOutputs()) {
			for _, next := range append(slices.Clone(b.consumers[p]), b.sideConsumers[p]...) {
				inDegree[next]--
				if inDegree[next] == 0 {
					ready.push(next.at)
				}
			}
		}
	}
	if len(done) < len(b.nodes) {
		for _, n := range b.nodes {
			if inDegree[n] > 0 {
				return reject(n.t, "it depends on its own output, or is downstream of such a cycle")
			}
		}
	}
	b.nodes = done
	for i, n := range b.nodes {
		n.at = i
	}
	return nil
}

// heap is a priority queue that pops the smallest number first.
type heap []int

func (h *heap) push(v int) {
	at, _ := slices.BinarySearchFunc(*h, v, func(a, b int) int { return b - a })
	*h = slices.Insert(*h, at, v)
}

func (h *heap) pop() int {
	last := len(*h) - 1
	v := (*h)[last]
	*h = (*h)[:last]
	return v
}
