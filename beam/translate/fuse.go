package translate

import (
	"slices"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/urn"
)

// vertex is a step under construction: a runner node, or the nodes of a stage.
type vertex struct {
	at    int
	nodes []*node
	stage bool
	env   string
	input string // a stage's main input
	// root says that the first node must be the only reader of the input, sides that a node has side inputs, and
	// rewindows that a node changes windows.
	root, sides, rewindows bool
	successors             map[*vertex]bool
}

// siblingKey identifies the stages that sibling fusion may combine: same input, same environment.
type siblingKey struct{ input, env string }

// fuse assigns each node, in topological order, to a vertex: that of its producer (producer-consumer fusion), that of
// another consumer of its input (sibling fusion), or a new one.
//
// An edge is added only if its target cannot reach its source, so fusion never creates a cycle.
func (b *builder) fuse(*pipepb.Pipeline) error {
	siblings := map[siblingKey]*vertex{}
	for _, n := range b.nodes {
		v := b.producerStage(n)
		if v == nil && n.executor != byRunner && !n.root && len(n.sides) == 0 {
			v = siblings[siblingKey{n.mains[0], n.env}]
		}
		if v == nil {
			v = &vertex{at: len(b.vertices), successors: map[*vertex]bool{}, env: n.env, stage: n.executor != byRunner, root: n.root}
			if v.stage {
				v.input = n.mains[0]
			}
			b.vertices = append(b.vertices, v)
			if v.stage && !v.root && len(n.sides) == 0 {
				siblings[siblingKey{v.input, v.env}] = v
			}
		}
		if v.stage {
			n.env = v.env // a Flatten's own environment is irrelevant
		}
		v.nodes = append(v.nodes, n)
		v.sides = v.sides || len(n.sides) > 0
		v.rewindows = v.rewindows || n.rewindows()
		b.vertexOf[n] = v
		for _, p := range n.inputs() {
			if m := b.vertexOf[b.producer[p]]; m != v {
				m.successors[v] = true
			}
		}
		if v.sides {
			delete(siblings, siblingKey{v.input, v.env}) // siblings must not wait for its side inputs
		}
	}
	return nil
}

// producerStage returns the stage that produces n's input if n can be fused into it, or else nil.
func (b *builder) producerStage(n *node) *vertex {
	if len(n.mains) == 0 || n.root {
		return nil
	}
	v := b.vertexOf[b.producer[n.mains[0]]]
	if !v.stage {
		return nil
	}
	if n.executor == byRunner {
		// A Flatten needs no operator if one stage produces all its inputs.
		if n.kind != Flatten {
			return nil
		}
		for _, p := range n.mains {
			if b.vertexOf[b.producer[p]] != v {
				return nil
			}
		}
		return v
	}
	if n.env != v.env {
		return nil
	}
	for _, p := range n.sides {
		side := b.vertexOf[b.producer[p]]
		if side == v || v.reaches(side) || !v.awaits(p) && (b.unbounded(p) || b.unbounded(v.input)) {
			return nil
		}
	}
	if len(n.sides) > 0 && v.rewindows && !(b.global(n.mains[0]) && b.global(v.input)) {
		return nil
	}
	return v
}

// awaits reports whether v's input is already blocked on side input p. A transform that should not wait for a side
// input, which may never become ready, must not be fused into such a stage.
func (v *vertex) awaits(p string) bool {
	return len(v.nodes) > 0 && slices.Contains(values(v.nodes[0].sides), p)
}

// unbounded reports whether PCollection p is unbounded.
func (b *builder) unbounded(p string) bool {
	return b.comps.GetPcollections()[p].GetIsBounded() == pipepb.IsBounded_UNBOUNDED
}

// reaches reports whether target depends on v.
func (v *vertex) reaches(target *vertex) bool {
	seen := map[*vertex]bool{}
	for todo := []*vertex{v}; len(todo) > 0; {
		at := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		for next := range at.successors {
			if next == target {
				return true
			}
			if !seen[next] {
				seen[next] = true
				todo = append(todo, next)
			}
		}
	}
	return false
}

// global reports whether PCollection p is in the global window.
func (b *builder) global(p string) bool {
	s := b.comps.GetWindowingStrategies()[b.comps.GetPcollections()[p].GetWindowingStrategyId()]
	return s.GetWindowFn().GetUrn() == urn.GlobalWindows
}

// sortedVertices returns the vertices in topological order.
func (b *builder) sortedVertices() []*vertex {
	inDegree := make([]int, len(b.vertices))
	for _, v := range b.vertices {
		for next := range v.successors {
			inDegree[next.at]++
		}
	}
	ready := &heap{}
	for i, n := range inDegree {
		if n == 0 {
			ready.push(i)
		}
	}
	var done []*vertex
	for len(*ready) > 0 {
		v := b.vertices[ready.pop()]
		done = append(done, v)
		for next := range v.successors {
			inDegree[next.at]--
			if inDegree[next.at] == 0 {
				ready.push(next.at)
			}
		}
	}
	if len(done) < len(b.vertices) {
		panic("translate: stages were fused into a cycle")
	}
	return done
}
