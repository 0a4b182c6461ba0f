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
	id    string
	name  string // unique and stable
	t     *pipepb.PTransform
	by    runs
	kind  Kind
	env   string
	mains []string          // main inputs, sorted by local name
	sides map[string]string // side inputs, by local name
	pardo *pipepb.ParDoPayload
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
	made        map[string]*node
	used, sided map[string][]*node
	// whole has the TestStream outputs whose elements only the SDK can parse.
	whole map[string]bool

	vertices []*vertex
	home     map[*node]*vertex
	plan     *Plan
}

// New translates a pipeline into a plan.
func New(p *pipepb.Pipeline) (*Plan, error) {
	b := &builder{
		comps: proto.CloneOf(p.GetComponents()), names: map[string]int{}, home: map[*node]*vertex{}, whole: map[string]bool{},
	}
	if b.comps == nil {
		b.comps = new(pipepb.Components)
	}
	b.wire = coder.NewWire(b.comps.GetCoders())
	if err := checkRequirements(p); err != nil {
		return nil, err
	}
	for _, do := range []func(*pipepb.Pipeline) error{
		b.collect, b.connect, b.order, b.check, b.relay, b.connect, b.order, b.fuse, b.finish,
	} {
		if err := do(p); err != nil {
			return nil, err
		}
	}
	return b.plan, nil
}

// node adds a leaf.
func (b *builder) node(id string, t *pipepb.PTransform, by runs, kind Kind) (*node, error) {
	n := &node{id: id, name: b.unique(t.GetUniqueName(), id), t: t, by: by, kind: kind, env: t.GetEnvironmentId()}
	switch u := t.GetSpec().GetUrn(); u {
	case urn.ParDo, urn.SDFPair, urn.SDFSplit, urn.SDFProcess, urn.SDFTruncate:
		n.pardo = new(pipepb.ParDoPayload)
		if err := proto.Unmarshal(t.GetSpec().GetPayload(), n.pardo); err != nil {
			return nil, refuse(t, "its payload is not a ParDoPayload")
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
	b.made = map[string]*node{}
	b.used = map[string][]*node{}
	b.sided = map[string][]*node{}
	for _, n := range b.nodes {
		for _, local := range sorted(n.t.GetOutputs()) {
			p := n.t.GetOutputs()[local]
			if b.comps.GetPcollections()[p] == nil {
				return refuse(n.t, "its output %q is PCollection %q, which is not in the pipeline's components", local, p)
			}
			if other := b.made[p]; other != nil {
				return refuse(n.t, "its output %q is PCollection %q, which %q also produces", local, p, other.name)
			}
			b.made[p] = n
		}
	}
	for _, n := range b.nodes {
		for _, p := range n.mains {
			b.used[p] = append(b.used[p], n)
		}
		for _, local := range sorted(n.sides) {
			b.sided[n.sides[local]] = append(b.sided[n.sides[local]], n)
		}
	}
	for _, n := range b.nodes {
		for _, p := range append(slices.Clone(n.mains), values(n.sides)...) {
			if b.made[p] == nil {
				return refuse(n.t, "it reads PCollection %q, which no transform produces", p)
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
	waits := map[*node]int{}
	ready := &heap{}
	for _, n := range b.nodes {
		if waits[n] = len(n.inputs()); waits[n] == 0 {
			ready.push(n.at)
		}
	}
	var done []*node
	for len(*ready) > 0 {
		n := b.nodes[ready.pop()]
		done = append(done, n)
		for _, p := range values(n.t.GetOutputs()) {
			for _, next := range append(slices.Clone(b.used[p]), b.sided[p]...) {
				waits[next]--
				if waits[next] == 0 {
					ready.push(next.at)
				}
			}
		}
	}
	if len(done) < len(b.nodes) {
		for _, n := range b.nodes {
			if waits[n] > 0 {
				return refuse(n.t, "it depends on its own output, or is downstream of such a cycle")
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
